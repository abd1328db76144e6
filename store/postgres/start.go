package postgres

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/waybill-go/waybill/store/internal/ahead"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// A claim reads the index of due rows in order. The entries of rows that were claimed
// before come first, and while an old snapshot is open, nothing can remove them. Each
// claim would read more of them. So claims start shortly before the rows that the last one
// returned.
//
// Older rows can appear later, when a long transaction commits or another process releases
// rows. A search finds them about each second, on a connection of its own. While nothing is
// claimed, a quick search shares the transaction that reads the lanes.
//
// Claimed rows are read in the order of their ids, and the search also finds the first one. It
// usually begins at the last known one.

const (
	// claimMargin covers transactions that fire and are still open, because available_at is
	// the time when they began.
	claimMargin = 10 * time.Second
	// A search starts once per searchInterval. A slow one runs for 2 % of the time, up to
	// the longest interval.
	searchInterval        = 990 * time.Millisecond // as the reads of a relay
	longestSearchInterval = time.Minute
	searchShare           = 50
	// allClaimedEvery is between two searches of all claimed rows. An older row that another process
	// has claimed can be unknown for this long. That delays its next run only if its lease is shorter.
	allClaimedEvery = 5 * time.Second
)

// claimStarts are the places in the indexes from which rows are read.
type claimStarts struct {
	mu         sync.Mutex
	byReceiver map[string]time.Time // due rows
	searching  bool
	nextSearch time.Time
	quick      bool // the last search was
	near       nearStarts
	mark       orderMark
	lists      ahead.Lists
	notes      map[string]noteStart
	allNotesAt time.Time

	claimedFrom  int64 // the smallest id of a claimed row
	claimedSince int64 // the smallest id that was claimed since the search began
	claimedFloor int64 // where most searches begin; it stays while no row is claimed
	allClaimedAt time.Time
}

func newClaimStarts() *claimStarts {
	return &claimStarts{
		byReceiver: map[string]time.Time{}, notes: map[string]noteStart{}, nextSearch: time.Now().Add(searchInterval),
		near: nearStarts{since: time.Now(), wholeAt: map[string]time.Time{}},
	}
}

// claimFrom returns the start of a claim for each receiver. It begins a search if it is
// time for one. Claims in the caller's transaction read everything.
func (o *operations) claimFrom(receivers []string) []time.Time {
	from := make([]time.Time, len(receivers))
	if o.tx != nil && o.tx.callers {
		return from
	}
	c := o.starts
	c.mu.Lock()
	defer c.mu.Unlock()
	c.know(receivers)
	for i, receiver := range receivers {
		from[i] = c.byReceiver[receiver]
	}
	if s := c.beginSearch(o.hasFlow()); s != nil {
		go o.searchOlder(s)
	}
	return from
}

// claimed moves the starts after a claim, because all older rows were claimed or are
// locked. A start that has changed since the claim began stays: a search found older rows.
func (o *operations) claimed(receivers []string, from []time.Time, newest time.Time) {
	o.afterCommit(func() { o.starts.move(receivers, from, newest) })
}

// afterCommit delays f, because a rollback makes claimed rows due again. It drops f in the caller's
// transaction.
func (o *operations) afterCommit(f func()) {
	switch {
	case o.tx == nil:
		f()
	case !o.tx.callers:
		o.tx.committed = append(o.tx.committed, f)
	}
}

func (c *claimStarts) move(receivers []string, from []time.Time, newest time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, receiver := range receivers {
		if c.byReceiver[receiver].Equal(from[i]) {
			c.byReceiver[receiver] = newest.Add(-claimMargin)
		}
	}
}

// know includes receivers in the searches. No search has looked for the claimed rows of a new
// one, so the next read of claimed rows reads all.
func (c *claimStarts) know(receivers []string) {
	for _, receiver := range receivers {
		if _, known := c.byReceiver[receiver]; !known {
			c.byReceiver[receiver] = time.Time{}
			c.claimedFrom, c.claimedSince = 0, 0
		}
	}
}

// oldestClaimed returns the smallest id of a claimed row. Other processes can have claimed
// older rows since the last search.
func (o *operations) oldestClaimed(receivers []string) int64 {
	if o.tx != nil && o.tx.callers {
		return 0
	}
	o.starts.mu.Lock()
	defer o.starts.mu.Unlock()
	o.starts.know(receivers)
	return o.starts.claimedFrom
}

// includeClaimed makes the next reads of claimed rows find these.
func (c *claimStarts) includeClaimed(rows []claimedRow) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.near.count(len(rows))
	for _, row := range rows {
		c.claimedFrom, c.claimedSince = min(c.claimedFrom, row.DeliveryID), min(c.claimedSince, row.DeliveryID)
	}
}

// forget makes the next calls read everything.
func (c *claimStarts) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.byReceiver)
	clear(c.notes)
	c.claimedFrom, c.claimedSince = 0, 0 // also after a search that runs now
}

// include makes claims start early enough to find these rows.
func (c *claimStarts) include(rows []olderRow) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, row := range rows {
		if row.availableAt.Before(c.byReceiver[row.receiver]) {
			c.byReceiver[row.receiver] = row.availableAt
		}
		if start, has := c.notes[row.receiver]; has {
			c.notes[row.receiver] = noteStart{earlier(start.from, row.availableAt), start.mark}
		}
	}
}

// olderRow is a due row that may be older than the start of claims.
type olderRow struct {
	receiver    string
	availableAt time.Time
}

func scanOlder(r scan.Row, older *olderRow) error {
	return r.Scan(&older.receiver, scan.Time(&older.availableAt))
}

// olderSearch looks for due rows before the starts, and for the oldest claimed row.
type olderSearch struct {
	began        time.Time
	statements   []statement
	found, notes []olderRow
	claimed      []int64
}

// beginSearch returns nil unless it is time for a search. The caller holds the lock.
func (c *claimStarts) beginSearch(notes bool) *olderSearch {
	if c.searching || time.Now().Before(c.nextSearch) {
		return nil
	}
	c.searching, c.claimedSince = true, math.MaxInt64
	var all []string
	var before []time.Time
	for receiver, start := range c.byReceiver {
		all, before = append(all, receiver), append(before, start)
	}
	s := &olderSearch{began: time.Now()}
	s.statements = []statement{query(&s.found, scanOlder, searchOlderSQL, all, before), query(&s.claimed, scan.One, oldestClaimedSQL, all, c.floorOfClaimed())}
	if notes {
		s.statements = append(s.statements, c.searchNotes(&s.notes, all, before))
	}
	return s
}

// floorOfClaimed returns the id at which a search for claimed rows begins. The caller holds the lock.
func (c *claimStarts) floorOfClaimed() int64 {
	if c.claimedFrom != math.MaxInt64 {
		c.claimedFloor = c.claimedFrom
	}
	if time.Since(c.allClaimedAt) < allClaimedEvery {
		return c.claimedFloor
	}
	c.allClaimedAt = time.Now()
	return 0
}

func (o *operations) searchOlder(s *olderSearch) {
	outside := *o
	outside.tx, outside.presorted = nil, true
	if err := outside.searching().send(context.Background(), s.statements...); err != nil {
		o.logger.Warn("the search for older deliveries failed", "error", err)
	}
	o.starts.searched(s.began, append(s.found, s.notes...), s.claimed)
}

// idleSearch returns the statements of a search that can share a transaction. Call end after it.
func (o *operations) idleSearch() (statements []statement, end func()) {
	c := o.starts
	c.mu.Lock()
	defer c.mu.Unlock()
	var s *olderSearch
	if o.tx == nil && c.quick && c.claimedSince == math.MaxInt64 {
		s = c.beginSearch(o.hasFlow())
	}
	if s == nil {
		return nil, func() {}
	}
	return s.statements, func() {
		c.searched(s.began, append(s.found, s.notes...), s.claimed)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.nextSearch = s.began.Add(searchInterval) // the other statements may have been the slow ones
	}
}

// searched ends a search. Claims start at the rows that it found. claimed is the id of the
// oldest claimed row, unless the search failed.
func (c *claimStarts) searched(began time.Time, found []olderRow, claimed []int64) {
	c.include(found)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range claimed {
		c.claimedFrom = min(id, c.claimedSince)
	}
	interval := min(max(searchInterval, searchShare*time.Since(began)), longestSearchInterval)
	c.searching, c.nextSearch, c.quick = false, began.Add(interval), interval == searchInterval
	c.near.slow = !c.quick
}

const searchOlderSQL = `
SELECT receiver, available_at
  FROM unnest($1::text[], $2::timestamptz[]) AS start (receiver, at)
 CROSS JOIN LATERAL (
       SELECT available_at FROM waybill.delivery AS d
        WHERE d.status = 'pending' AND d.receiver = start.receiver AND d.available_at < start.at
        ORDER BY available_at LIMIT 1) AS older`

const oldestClaimedSQL = `
SELECT COALESCE((
       SELECT id FROM waybill.delivery
        WHERE status = 'claimed' AND id >= $2::bigint AND array_position($1::text[], receiver) IS NOT NULL
        ORDER BY id LIMIT 1), 9223372036854775807)`
