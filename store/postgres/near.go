package postgres

import "time"

// Beside an old snapshot, each claim reads the row versions of the whole claimMargin. A slow search
// is the sign of such a snapshot. In a busy store, most claims then use nearMargin instead. They do
// not move the starts, so the next claim with the whole margin finds the rows of longer transactions.
const (
	nearMargin = 250 * time.Millisecond
	// wholeMarginGap is shorter than store.NotifiedFor, so a notified relay makes such a claim.
	wholeMarginGap = 250 * time.Millisecond
	busyRate       = 100 // claimed rows a second
)

// nearStarts is guarded by the lock of claimStarts.
type nearStarts struct {
	rows    int // that were claimed since the last search
	since   time.Time
	wholeAt map[string]time.Time // by the first receiver of a claim; nil while all use the whole margin
}

func (n *nearStarts) searched(quick bool) {
	busy := float64(n.rows) >= busyRate*time.Since(n.since).Seconds()
	*n = nearStarts{since: time.Now()}
	if busy && !quick {
		n.wholeAt = map[string]time.Time{}
	}
}

// nearer returns the starts for this claim.
func (c *claimStarts) nearer(receivers []string, from []time.Time) []time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.near.wholeAt == nil:
		return from
	case time.Since(c.near.wholeAt[receivers[0]]) >= wholeMarginGap:
		c.near.wholeAt[receivers[0]] = time.Now()
		return from
	}
	return column(from, func(start time.Time) time.Time { return start.Add(claimMargin - nearMargin) })
}
