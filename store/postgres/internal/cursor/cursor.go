// Package cursor remembers where the PostgreSQL store begins to read its indexes. It sends no statements.
//
// # The problem
//
// A claim reads the index of due rows from the oldest row on. PostgreSQL keeps the index entries of delivered rows
// until no snapshot can see them. So while one transaction stays open, such as a backup, these entries pile up at
// the start of the index, and each claim reads all of them. After 60,000 deliveries a claim of 10 rows takes 15 ms
// of the server's time. The indexes of claimed rows and of turn requests have the same problem.
//
// # The approach
//
// Each read begins at a position that follows the work. The obvious position, the last claimed row, would lose
// rows: available_at is the time when the firing transaction began, and it can commit after newer rows were claimed.
// So a position keeps a margin, and a [Search] looks behind all positions about once a second. It finds the rows of
// long transactions and the rows that other processes have released, and moves the positions back to them. So a
// wrong position can delay a row, but cannot lose it. Positions are only in memory: a new process reads everything.
//
// # The positions
//
// Due rows ([Positions.Due]) are read from 10 s before the last claimed row of the receiver. The claim above then
// takes 2.9 ms at 1,000 deliveries a second.
//
// A busy store with an old snapshot still reads the entries of those 10 s in each claim. A slow search is the
// sign of such a snapshot. Then most claims use a margin of 250 ms ([Positions.Near]), and take 0.7 ms. They do not
// move the position. Four claims a second use the whole margin, and find the rows of longer transactions.
//
// Claimed rows ([Positions.OldestClaimed]) are read in the order of their ids, from the smallest one that is known.
// The read of a lane then takes 0.25 ms instead of 10 ms.
//
// The RabbitMQ Outbox promises the order of commits, so a row that a search finds later would be too late. Its
// position follows a claim only after all transactions that were open during that claim have ended
// ([Positions.PassOrdered]). A transaction that only reads has no id, so a backup does not hold the position back.
//
// Requests ([Positions.Requests]) follow the same rule, for speed. A key has several turn requests for each delivery,
// so reading the deleted turn requests of 10 s would take 4.8 ms instead of 0.2 ms.
package cursor

import (
	"sync"
	"time"
)

const (
	// margin covers transactions that fire and are still open.
	margin     = 10 * time.Second
	nearMargin = 250 * time.Millisecond
	// wholeMarginGap is shorter than store.NotifiedFor, so a notified relay makes a claim with the whole margin.
	wholeMarginGap = 250 * time.Millisecond
	busyRate       = 100 // claimed rows a second
	// requestMargin is the usual time between the start of a statement and its first write.
	requestMargin = 100 * time.Millisecond
)

// Positions are the positions of one store. They are safe for concurrent use.
type Positions struct {
	now func() time.Time

	mu       sync.Mutex
	due      map[string]time.Time       // by receiver
	requests map[string]requestPosition // by receiver
	ordered  Checkpoint
	claimed  claimedPosition
	load     load
	wholeAt  map[string]time.Time // the last claim with the whole margin, by its first receiver
	search   searchState
}

type requestPosition struct {
	from       time.Time
	checkpoint Checkpoint
}

// claimedPosition has ids of claimed rows.
type claimedPosition struct {
	from        int64 // the smallest one, or None
	sinceSearch int64 // the smallest that this store has claimed since the last search began, or None
	searchFrom  int64 // the last value of from that was a row
}

// load measures whether the store claims at least busyRate rows a second.
type load struct {
	busy  bool
	rows  int
	since time.Time
}

// Row is a pending row or a turn request, with its place in the index.
type Row struct {
	Receiver string
	At       time.Time
}

// Checkpoint is a past claim. A row before Newest that it could not see belongs to a transaction with a smaller id.
type Checkpoint struct {
	Transaction int64
	Newest      time.Time
}

// New returns positions at the start of each index. now is the clock of the process.
func New(now func() time.Time) *Positions {
	return &Positions{
		now:      now,
		due:      map[string]time.Time{},
		requests: map[string]requestPosition{},
		wholeAt:  map[string]time.Time{},
		load:     load{since: now()},
		search:   searchState{next: now().Add(searchInterval)},
	}
}

// Forget makes the next reads begin at the start of each index.
func (p *Positions) Forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.due)
	clear(p.requests)
	p.forgetClaimed()
}

// forgetClaimed also holds after a search that is running now.
func (p *Positions) forgetClaimed() {
	p.claimed.from = 0
	p.claimed.sinceSearch = 0
}

// register includes receivers in the searches. No search has looked for the claimed rows of a new receiver.
func (p *Positions) register(receivers []string) {
	for _, receiver := range receivers {
		if _, known := p.due[receiver]; !known {
			p.due[receiver] = time.Time{}
			p.forgetClaimed()
		}
	}
}

// Due returns the position of the due rows of each receiver.
func (p *Positions) Due(receivers []string) []time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.register(receivers)
	from := make([]time.Time, len(receivers))
	for i, receiver := range receivers {
		from[i] = p.due[receiver]
	}
	return from
}

// Near returns where one claim begins. from is the result of Due.
func (p *Positions) Near(receivers []string, from []time.Time) []time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.search.slow || !p.load.busy {
		return from
	}
	if now := p.now(); now.Sub(p.wholeAt[receivers[0]]) >= wholeMarginGap {
		p.wholeAt[receivers[0]] = now
		return from
	}
	near := make([]time.Time, len(from))
	for i := range from {
		near[i] = from[i].Add(margin - nearMargin)
	}
	return near
}

// Advance follows a committed claim that began at from. All rows between from and newest are claimed or locked.
// A position that differs from from stays, because a search has found older rows or the claim was a near one.
func (p *Positions) Advance(receivers []string, from []time.Time, newest time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, receiver := range receivers {
		if p.due[receiver].Equal(from[i]) {
			p.due[receiver] = newest.Add(-margin)
		}
	}
}

// Include moves the positions of due rows and turn requests back to these rows.
func (p *Positions) Include(rows []Row) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.include(rows)
}

func (p *Positions) include(rows []Row) {
	for _, row := range rows {
		if row.At.Before(p.due[row.Receiver]) {
			p.due[row.Receiver] = row.At
		}
		if requests := p.requests[row.Receiver]; row.At.Before(requests.from) {
			requests.from = row.At
			p.requests[row.Receiver] = requests
		}
	}
}

// OldestClaimed returns the smallest id of a claimed row, or None. Other processes can have claimed older rows since
// the last search.
func (p *Positions) OldestClaimed(receivers []string) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.register(receivers)
	return p.claimed.from
}

// Claimed follows each claim of this store, including one without rows.
func (p *Positions) Claimed(ids []int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range ids {
		p.claimed.from = min(p.claimed.from, id)
		p.claimed.sinceSearch = min(p.claimed.sinceSearch, id)
	}
	p.load.rows += len(ids)
	now := p.now()
	if seconds := now.Sub(p.load.since).Seconds(); seconds >= 1 {
		p.load = load{busy: float64(p.load.rows) >= busyRate*seconds, since: now}
	}
}

// PassOrdered follows a claim of the RabbitMQ Outbox. oldestOpen is the oldest transaction that was open before it.
// The result is the time up to which all rows are committed and claimed, or zero if no new time is known.
func (p *Positions) PassOrdered(oldestOpen int64, claim Checkpoint) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := p.ordered
	if oldestOpen <= last.Transaction {
		return time.Time{}
	}
	p.ordered = claim
	return completeUntil(last, claim)
}

// completeUntil returns the earlier time of two claims. It is zero if there was no last claim.
func completeUntil(last, claim Checkpoint) time.Time {
	if claim.Newest.Before(last.Newest) {
		return claim.Newest
	}
	return last.Newest
}

// Requests returns the position of each receiver's turn requests. It is never before due, the result of Due.
func (p *Positions) Requests(receivers []string, due []time.Time) []time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	from := make([]time.Time, len(receivers))
	for i, receiver := range receivers {
		from[i] = p.requestsFrom(receiver, due[i])
	}
	return from
}

func (p *Positions) requestsFrom(receiver string, due time.Time) time.Time {
	if from := p.requests[receiver].from; !from.Before(due) {
		return from
	}
	return due
}

// PassRequests follows a committed claim that has read all turn requests of a receiver. oldestOpen is the oldest
// transaction that was open before it.
func (p *Positions) PassRequests(receiver string, oldestOpen int64, claim Checkpoint) {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := p.requests[receiver].checkpoint
	clockWentBack := claim.Newest.Before(last.Newest)
	if oldestOpen <= last.Transaction && !clockWentBack {
		return
	}
	from := completeUntil(last, claim)
	if !from.IsZero() {
		from = from.Add(-requestMargin)
	}
	p.requests[receiver] = requestPosition{from: from, checkpoint: claim}
}
