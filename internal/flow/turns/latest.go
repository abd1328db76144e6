package turns

import (
	"cmp"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// This file has the two rules of waybill.Flow.Latest. Both compare the ids of events, because a replay gives an old
// event a new delivery.
//
//   - Among the pending rows of a key, the newest replaces the others. It is claimed only when all of them are gone.
//     So a relay without these rules finds no older row that it could run later.
//   - A retry, a replay or a subscriber's late placeholder can bring an old event back after weeks, and no index finds
//     the history of a key. So each claim of a row keeps its event as the key's newest event, and an ordinary row of
//     an older event is replaced at once.

// A claim reads firstRead rows of each key. It reads longRead rows of longKeys keys that have more. A key with further
// rows keeps its turn, so the next claims continue with it.
const (
	firstRead = 5
	longRead  = 1000
	longKeys  = 2
)

// NewestEventsForgotten is how many rows Store.ForgetNewestEvents deletes at most.
const NewestEventsForgotten = 20_000

// Replacement cancels pending deliveries in favour of another one.
type Replacement struct {
	Old   []int64
	By    int64
	DueAt time.Time // the earlier due time of By; zero keeps its own
}

// Event has what the rules need of a row's event.
type Event struct {
	id         int64
	recordedAt time.Time
	dueAt      time.Time // of its incoming row
	task       stored.TaskOptions
}

// ScanEvent reads the id, recorded_at, not_before and the headers.
func ScanEvent(r scan.Row, e *Event) error {
	var headers []byte
	err := r.Scan(&e.id, scan.Time(&e.recordedAt), scan.Time(&e.dueAt), &headers)
	e.task = stored.TaskOptionsOf(headers)
	return err
}

// backlog has the pending rows of a key, as far as they were read.
type backlog struct {
	key    *key
	rows   []Row // the newest event is last
	unread bool  // the key may have further rows
}

// add ignores the rows that it has already.
func (b *backlog) add(rows ...Row) {
	b.rows = append(b.rows, rows...)
	slices.SortFunc(b.rows, func(x, y Row) int { return cmp.Or(cmp.Compare(x.Event, y.Event), cmp.Compare(x.ID, y.ID)) })
	b.rows = slices.CompactFunc(b.rows, func(x, y Row) bool { return x.ID == y.ID })
}

// replaceOlder leaves each key with one pending row. rows has the heads, and held up to perKey rows of each key.
func (c *claim) replaceOlder(keys []*key, rows map[int64]Row, held map[stored.Key][]Row, perKey int) error {
	var backlogs []*backlog
	for _, k := range keys {
		b := &backlog{key: k, unread: len(held[k.Key]) == perKey}
		b.add(slices.Concat(held[k.Key], k.pending)...)
		if head := rows[k.Head]; head.Status == waybill.Pending {
			b.add(head)
		}
		if k.ordered && len(b.rows) > 1 {
			backlogs = append(backlogs, b)
		}
	}
	if err := c.readLong(backlogs); err != nil {
		return err
	}
	events, err := c.readEvents(backlogs)
	if err != nil {
		return err
	}
	backlogs = c.replaceable(backlogs, events)
	var notBefore time.Time
	if c.declared.ExpiresAfter > 0 { // a due time in the past would make the newest row expire early
		notBefore = c.Now
	}
	var replacements []Replacement
	for _, b := range backlogs {
		replacements = append(replacements, b.replacement(c.hasExplicitTime(b.newest(), events), notBefore))
	}
	gone, err := c.cancel(replacements)
	for i, b := range backlogs {
		b.goOn(replacements[i], gone)
	}
	return err
}

// readLong reads further rows for the first backlogs that have some.
func (c *claim) readLong(backlogs []*backlog) error {
	long := slices.DeleteFunc(slices.Clone(backlogs), func(b *backlog) bool { return !b.unread })
	events, err := c.readEvents(long)
	if err != nil {
		return err
	}
	long = c.replaceable(long, events)
	for _, b := range long[:min(len(long), longKeys)] {
		found, err := c.tables.Read(Query{Held: []From{b.key.from()}, PerKey: longRead})
		if err != nil {
			return err
		}
		b.add(found.Held...)
		b.unread = len(found.Held) == longRead
	}
	return nil
}

// readEvents returns the events of the rows by id. For a receiver with Flow.Key, only an incoming row can give an
// explicit time, and that matters only for a row that is not due yet.
func (c *claim) readEvents(backlogs []*backlog) (map[int64]Event, error) {
	var query Query
	for _, b := range backlogs {
		for _, row := range b.rows {
			if !c.hasKeyFunction() || row.At.After(c.Now) {
				query.Events = append(query.Events, row.Event)
			}
		}
	}
	if len(query.Events) == 0 {
		return nil, nil
	}
	found, err := c.tables.Read(query)
	events := map[int64]Event{}
	for _, event := range found.Events {
		events[event.id] = event
	}
	return events, err
}

func (c *claim) hasKeyFunction() bool { return c.declared.Flow != nil && c.declared.Flow.Key != nil }

// replaceable leaves out the backlogs with an Asynq task that has no Key. Such tasks have only their type in common.
func (c *claim) replaceable(backlogs []*backlog, events map[int64]Event) []*backlog {
	if !stored.OfOutbox(c.receiver) {
		return backlogs
	}
	return slices.DeleteFunc(backlogs, func(b *backlog) bool {
		return slices.ContainsFunc(b.rows, func(row Row) bool { return events[row.Event].task.Key == "" })
	})
}

// hasExplicitTime reports whether the due time of a row comes from Target.DueAt, ProcessAt or an incoming row, and not
// from a delay.
func (c *claim) hasExplicitTime(row Row, events map[int64]Event) bool {
	switch event := events[row.Event]; {
	case c.hasKeyFunction():
		return !event.dueAt.IsZero()
	case stored.OfOutbox(c.receiver):
		return !event.task.Delayed
	default:
		return !event.dueAt.IsZero() || !row.At.Equal(event.recordedAt.Add(c.declared.Delay.Truncate(time.Microsecond)))
	}
}

func (b *backlog) newest() Row { return b.rows[len(b.rows)-1] }

// replacement passes on the earliest due time, unless the newest row keeps its own. Otherwise a delay would prevent all
// runs of a key that never rests.
func (b *backlog) replacement(keepTime bool, notBefore time.Time) Replacement {
	r := Replacement{By: b.newest().ID}
	for _, row := range b.rows[:len(b.rows)-1] {
		r.Old = append(r.Old, row.ID)
	}
	first := slices.MinFunc(b.rows, func(x, y Row) int { return x.At.Compare(y.At) })
	if due := clock.Latest(first.At, notBefore); !keepTime && due.Before(b.newest().At) {
		r.DueAt = due
	}
	return r
}

// goOn sets the row that the key may claim after a replacement.
func (b *backlog) goOn(r Replacement, gone map[int64]bool) {
	k := b.key
	if gone[k.Head] {
		k.Head = 0
	}
	next := b.newest()
	if !r.DueAt.IsZero() {
		next.At = r.DueAt
		next.DueAt = clock.EarliestSet(next.DueAt, r.DueAt)
	}
	k.behind = b.unread
	switch {
	case slices.ContainsFunc(r.Old, func(id int64) bool { return !gone[id] }): // it is locked
		next.At = k.now.Add(flowrows.Horizon)
		k.next = []Row{next}
	case b.unread:
		k.next = nil
	default:
		k.next = []Row{next}
	}
}

// replaceOutdated removes the ordinary rows from the inbox that are older than the newest event of their key.
func (c *claim) replaceOutdated() error {
	var query Query
	for _, row := range c.Pending {
		query.NewestEvents = append(query.NewestEvents, stored.NewestEventKey(c.receiver, row.Key))
	}
	found, err := c.tables.Read(query)
	if err != nil {
		return err
	}
	byKey := map[stored.Key]flowrows.State{}
	for _, newest := range found.NewestEvents {
		byKey[newest.Key] = newest
	}
	newestOf := func(row Row) flowrows.State { return byKey[stored.NewestEventKey(c.receiver, row.Key)] }
	var backlogs []*backlog
	for _, row := range c.Pending {
		if row.Event < newestOf(row).Event {
			backlogs = append(backlogs, &backlog{rows: []Row{row}})
		}
	}
	events, err := c.readEvents(backlogs)
	if err != nil {
		return err
	}
	backlogs = c.replaceable(backlogs, events)
	var replacements []Replacement
	outdated := map[int64]bool{}
	for _, b := range backlogs {
		row := b.rows[0]
		replacements = append(replacements, Replacement{Old: []int64{row.ID}, By: newestOf(row).Head})
		outdated[row.ID] = true
	}
	c.Pending = slices.DeleteFunc(c.Pending, func(row Row) bool { return outdated[row.ID] })
	_, err = c.cancel(replacements) // a later claim finds a locked row again
	return err
}

// cancel returns the rows that were not locked.
func (c *claim) cancel(replacements []Replacement) (gone map[int64]bool, err error) {
	if len(replacements) == 0 {
		return nil, nil
	}
	ids, err := c.tables.Replace(replacements)
	c.replacements += len(replacements)
	c.replaced += len(ids)
	gone = make(map[int64]bool, len(ids))
	for _, id := range ids {
		gone[id] = true
	}
	return gone, err
}

// keepNewestEvent records the row that a key claims.
func (c *claim) keepNewestEvent(row Row) {
	key := stored.NewestEventKey(c.receiver, row.Key)
	newest := flowrows.State{Key: key, WrittenAt: c.Now, TurnAt: c.Now, Waits: flowrows.Idle}
	newest.Head = row.ID
	newest.Event = row.Event
	c.changes.NewestEvents = append(c.changes.NewestEvents, newest)
}
