package figures

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// Counting a backlog of millions takes seconds, just when an operator needs the status. Counters would slow down each
// Fire, and the planner's statistics are out of date after a burst. So an estimate looks up a fixed number of ids.
//
// Such probes miss a few overdue rows among millions of scheduled ones, and a diagnosis depends on those. So the pending
// rows are divided into parts, and only a part that many probes hit is estimated. The others are counted.
//
// All rows of an estimated part must be of one class, and an index must show the oldest. Retrying and held rows are not
// in the order of their due times, and held ones can be due or scheduled. So these are always counted.
const (
	enoughHits = 100 // for a standard error of at most 10 %
	edgeRows   = 100 // of an estimated part are read for their times
)

// probesAtOnce limits the ids in one statement. With more than 32,000, MariaDB ignores the index and reads every row.
const probesAtOnce = 10_000

// Tests lower these.
var (
	CountedUpTo int64 = 100_000 // owed deliveries
	OldestRows  int64 = 10_000  // are all read, because their ids can be far apart
	ProbedIDs   int64 = 32_000
)

// Estimate is the result of store.Store.Counts, with estimates for the pending deliveries of some receivers.
type Estimate struct {
	Counts    []store.Count // in any order
	Estimated []string      // receivers
}

// probes are ids that stand for all rows of table delivery. An id before from stands only for its own row, and each
// later one for step ids.
type probes struct {
	ids        []int64
	from, step int64
}

// part has those pending rows of a receiver in a range of available_at that are retrying, or those that are not.
type part struct {
	receiver string
	retrying bool
	span     int
}

// The ranges of available_at.
const (
	dueSpan = iota
	laterSpan
	heldSpan
	spans
)

// Each database can store these times.
var beginOfTime, endOfTime = time.Time{}.AddDate(-4000, 0, 0), time.Time{}.AddDate(200_000, 0, 0)

// sum describes the rows of a part.
type sum struct {
	hits, rows, later      int64
	firstAttempt, firstDue time.Time // only past ones
	lastAttempt            time.Time
}

func (s *sum) columns() []any {
	return []any{
		&s.hits, &s.rows, &s.later, scan.Shown(&s.firstAttempt), scan.Shown(&s.firstDue), scan.Shown(&s.lastAttempt),
	}
}

func (s sum) plus(other sum) sum {
	return sum{
		hits: s.hits + other.hits, rows: s.rows + other.rows, later: s.later + other.later,
		firstAttempt: clock.EarliestSet(s.firstAttempt, other.firstAttempt),
		firstDue:     clock.EarliestSet(s.firstDue, other.firstDue),
		lastAttempt:  clock.Latest(s.lastAttempt, other.lastAttempt),
	}
}

// Estimate counts a small backlog, and estimates a large one. It always counts the deliveries of the exact receivers.
func (t Table) Estimate(ctx context.Context, now time.Time, exact []string) (e Estimate, err error) {
	chosen, err := t.chooseProbes(ctx)
	if err != nil {
		return Estimate{}, err
	}
	parts, err := t.probe(ctx, chosen, now)
	if err != nil {
		return Estimate{}, err
	}
	large, isFaster := largeParts(parts, exact)
	if !isFaster {
		counts, err := t.store.Counts(ctx)
		return Estimate{Counts: counts}, err
	}
	for p := range large {
		if !slices.Contains(e.Estimated, p.receiver) {
			e.Estimated = append(e.Estimated, p.receiver)
		}
	}
	e.Counts, err = t.countBeside(ctx, large, now)
	return e, err
}

// chooseProbes returns none for a small backlog.
func (t Table) chooseProbes(ctx context.Context) (p probes, err error) {
	const what = "look for a large backlog"
	db, sql := t.db.Searching(), t.sql().estimate
	found, err := sqldb.Find(ctx, db, what, scan.One[int64], sql.lastID, named.Args{"skipped": CountedUpTo})
	last := cmp.Or(found...)
	if last == 0 {
		return p, err
	}
	p.ids, err = sqldb.Find(ctx, db, what, scan.One[int64], sql.firstIDs, named.Args{"limit": OldestRows})
	if len(p.ids) == 0 {
		return p, err
	}
	p.from = slices.Max(p.ids) + 1
	p.step = max(0, last-p.from)/ProbedIDs + 1
	// With equal distances, all probes could hit the same receiver of each event. The fixed seed gives an unchanged
	// backlog the same figures.
	random := rand.New(rand.NewPCG(1, 1))
	for id := p.from; id <= last; id += p.step {
		p.ids = append(p.ids, id+random.Int64N(p.step))
	}
	return p, nil
}

// largeParts returns the parts to estimate. If more than a fifth of the rows remain to be counted, one pass over the
// table is faster than counting those by an index.
func largeParts(parts map[part]sum, exact []string) (large map[part]sum, isFaster bool) {
	large = map[part]sum{}
	var skipped, counted int64
	for p, found := range parts {
		if p.retrying || p.span == heldSpan || found.hits < enoughHits || slices.Contains(exact, p.receiver) {
			counted += found.rows
		} else {
			skipped += found.rows
			large[p] = found
		}
	}
	return large, skipped > 0 && skipped >= 4*counted
}

// probe adds up the pending rows that the probes hit.
func (t Table) probe(ctx context.Context, p probes, now time.Time) (map[part]sum, error) {
	type group struct {
		part
		sum
		pending bool
	}
	read := func(r scan.Row, g *group) error {
		return r.Scan(append([]any{&g.pending, &g.receiver, &g.retrying, &g.span}, g.columns()...)...)
	}
	parts := map[part]sum{}
	for ids := range slices.Chunk(p.ids, probesAtOnce) {
		args := named.Args{"ids": ids, "from": p.from, "step": p.step, "at": now, "held": stored.OwnKey.Time()}
		groups, err := sqldb.Find(ctx, t.db.Searching(), "probe the backlog", read, t.sql().estimate.probe, args)
		if err != nil {
			return nil, err
		}
		for _, g := range groups {
			if g.pending {
				parts[g.part] = parts[g.part].plus(g.sum)
			}
		}
	}
	return parts, nil
}

// example is a count without its LastError, and the delivery that has this error.
type example struct {
	store.Count
	delivery int64
}

func readName(r scan.Row, e *example) error { return r.Scan(&e.Receiver, &e.delivery) }

func readCount(r scan.Row, e *example) error {
	return r.Scan(&e.Receiver, &e.Status, &e.Rows,
		scan.Shown(&e.Oldest), scan.Shown(&e.Newest), scan.Shown(&e.OwedSince), &e.delivery)
}

// Receivers returns the receivers that store.Store.Counts would report, without reading their pending deliveries.
// A receiver can be listed more than once.
func (t Table) Receivers(ctx context.Context) (names []string, err error) {
	var pending, others []example
	db, sql := t.db.Searching().Planned(), t.sql().estimate
	err = db.Read(ctx, sqldb.Query(&pending, readName, sql.receivers), sqldb.Query(&others, readCount, sql.claimedAndFailed))
	if err != nil {
		return nil, fmt.Errorf("find the receivers with deliveries: %w", err)
	}
	for _, e := range append(pending, others...) {
		names = append(names, e.Receiver)
	}
	return names, nil
}

// countBeside counts all deliveries except those of the large parts.
func (t Table) countBeside(ctx context.Context, large map[part]sum, now time.Time) ([]store.Count, error) {
	db, sql := t.db.Searching().Planned(), t.sql().estimate
	pending, err := sqldb.Find(ctx, db, "find the receivers with deliveries", readName, sql.receivers)
	if err != nil {
		return nil, err
	}
	found := map[part]sum{}
	var statements []sqldb.Statement
	for _, one := range pending {
		for span := range spans {
			for _, p := range []part{{one.Receiver, false, span}, {one.Receiver, true, span}} {
				statements = append(statements, sql.readPart(found, p, large[p], now))
			}
		}
	}
	var others []example // last, so that a delivery that is claimed or fails in between is not missed
	if err := db.Read(ctx, append(statements, sqldb.Query(&others, readCount, sql.claimedAndFailed))...); err != nil {
		return nil, fmt.Errorf("count deliveries: %w", err)
	}
	for i, one := range pending {
		pending[i].Count = pendingCount(one.Receiver, found)
	}
	return t.withErrors(ctx, append(pending, others...))
}

// readPart returns the statement that puts the sum of a part into found. probed is zero unless the part is large.
func (sql estimateStatements) readPart(found map[part]sum, p part, probed sum, now time.Time) sqldb.Statement {
	bounds := [spans + 1]time.Time{beginOfTime, now, stored.OwnKey.Time(), endOfTime}
	args := named.Args{"receiver": p.receiver, "after": bounds[p.span], "until": bounds[p.span+1], "limit": math.MaxInt32}
	if probed.rows > 0 {
		args["limit"] = edgeRows
	}
	statement := sqldb.Exec(sql.pendingPart, args)
	if p.retrying {
		statement.Text = sql.retryingPart
	}
	statement.Reset = func() {}
	statement.Each = func(r scan.Row) error {
		var read sum
		err := r.Scan(read.columns()...)
		if probed.rows > 0 { // the probes stand for these rows too
			read.rows, read.later = 0, 0
		}
		found[p] = read.plus(probed)
		return err
	}
	return statement
}

// pendingCount adds up the parts of a receiver.
func pendingCount(receiver string, found map[part]sum) store.Count {
	var all, retrying sum
	for span := range spans {
		all = all.plus(found[part{receiver, false, span}])
		retrying = retrying.plus(found[part{receiver, true, span}])
	}
	all = all.plus(retrying)
	return store.Count{
		Receiver: receiver, Status: waybill.Pending, Rows: all.rows, Later: all.later,
		Retrying: retrying.rows, RetryingDue: retrying.rows - retrying.later, RetriesUntil: retrying.lastAttempt,
		Oldest: all.firstAttempt, OwedSince: all.firstDue,
	}
}

// withErrors reads the errors through the store, because the dashboard wraps it to hide what they quote of payloads.
func (t Table) withErrors(ctx context.Context, examples []example) (counts []store.Count, err error) {
	filter := store.Filter{IDs: []int64{}, Limit: -1}
	for _, e := range examples {
		filter.IDs = append(filter.IDs, e.delivery)
	}
	rows, err := t.store.Deliveries(ctx, filter)
	for _, e := range examples {
		if i := slices.IndexFunc(rows, func(row store.Delivery) bool { return row.ID == e.delivery }); i >= 0 {
			e.LastError = rows[i].LastError
		}
		if e.Rows > 0 {
			counts = append(counts, e.Count)
		}
	}
	return counts, err
}

// NextRetries returns the ids of a receiver's retrying deliveries with the earliest next attempts. In a large
// backlog, a search for the newest ones could read all rows.
func (t Table) NextRetries(ctx context.Context, receiver string, limit int) ([]int64, error) {
	args := named.Args{"receiver": receiver, "limit": limit}
	return sqldb.Find(ctx, t.db.Planned(), "find retrying deliveries", scan.One[int64], t.sql().estimate.nextRetries, args)
}
