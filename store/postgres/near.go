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
	slow, busy bool
	rows       int // that were claimed since then
	since      time.Time
	wholeAt    map[string]time.Time // by the first receiver of a claim
}

func (n *nearStarts) count(claimed int) {
	n.rows += claimed
	if seconds := time.Since(n.since).Seconds(); seconds >= 1 {
		n.busy, n.rows, n.since = float64(n.rows) >= busyRate*seconds, 0, time.Now()
	}
}

// nearer returns the starts for this claim.
func (c *claimStarts) nearer(receivers []string, from []time.Time) []time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !c.near.slow || !c.near.busy:
		return from
	case time.Since(c.near.wholeAt[receivers[0]]) >= wholeMarginGap:
		c.near.wholeAt[receivers[0]] = time.Now()
		return from
	}
	return column(from, func(start time.Time) time.Time { return start.Add(claimMargin - nearMargin) })
}
