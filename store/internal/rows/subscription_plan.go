package rows

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/port/hint"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/named"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// The limits of one transaction that plans notes.
const (
	notesAtOnce = 200                    // their payloads are in memory
	planningFor = 200 * time.Millisecond // in SQLite it holds the write lock
)

var noteBackoff = waybill.Backoff{Base: time.Second, Max: 10 * time.Minute}

// ErrBusy means that another transaction has a lock that the planning needs. The next poll finds the notes again.
var ErrBusy = errors.New("another transaction has locked the notes or their events")

// NoteTables are the rows of one subscriber, inside a transaction.
type NoteTables interface {
	// Next makes this transaction the only one that plans for the subscriber. It returns up to limit notes of each
	// receiver: first the new ones by id, and then those that are due again. It reads the subscriptions last.
	Next(ctx context.Context, noteReceivers []string, limit int) ([]OwedNote, []Subscription, error)
	// ReadEvents can omit the payloads for a receiver without Targets.
	ReadEvents(ctx context.Context, ids []int64) ([]*waybill.Event, error)
	// Plan and Existing are those of ReplayTables.
	Plan(ctx context.Context, event *waybill.Event) (*waybill.Plan, error)
	Existing(ctx context.Context, events []int64) ([]ExistingDelivery, error)
	// Remove deletes notes, and keeps replays from their events. It returns the events of the notes that still existed.
	Remove(ctx context.Context, notes []int64) (events []int64, err error)
	// Insert writes deliveries as Fire does. It omits those with a unique key that is in use.
	Insert(ctx context.Context, rows []ReplayRow) error
}

// OwedNote is a note that can be planned now.
type OwedNote struct {
	id, event int64
	attempts  int
	late      bool // it was postponed or retried, so later notes can have passed it
}

// ScanOwedNote reads the id, the event's id, the attempts, and whether the note is due again.
func ScanOwedNote(r scan.Row, n *OwedNote) error {
	return r.Scan(&n.id, &n.event, &n.attempts, &n.late)
}

// Planning is one call of PlanNotes of port.Subscriptions.
type Planning struct {
	DB      DB            // outside of the transaction
	Timeout time.Duration // of the store's calls
	// PostponeSQL counts an attempt of the note @id, sets its @error, and makes it due after @wait microseconds.
	PostponeSQL string
	// Transaction calls f in a new transaction.
	Transaction func(ctx context.Context, replay *Replay, f func(context.Context, NoteTables) error) error
}

// Run plans one batch of notes. If the database refuses its deliveries, Run halves the batch until the note at fault
// is alone.
func (p Planning) Run(ctx context.Context, reg *waybill.Registry, receiver string) (port.Planned, error) {
	replay, err := NewReplay(reg, receiver, store.EventFilter{})
	if err != nil {
		return port.Planned{}, err
	}
	for limit := notesAtOnce; ; {
		batch := &noteBatch{replay: replay, limit: limit, timeout: p.Timeout / 2}
		err := p.Transaction(ctx, replay, batch.run)
		switch {
		case err == nil:
			return p.postpone(ctx, port.Planned{Notes: len(batch.planned), More: batch.more}, batch.failed)
		case ctx.Err() != nil:
			return port.Planned{}, ctx.Err()
		case batch.refused && len(batch.planned) > 1:
			limit = (len(batch.planned) + len(batch.failed)) / 2
		case batch.refused:
			return p.postpone(ctx, port.Planned{More: true}, append(batch.failed, failedNote{batch.planned[0], err}))
		case errors.Is(err, ErrBusy):
			return port.Planned{}, nil
		case len(batch.failed) > 0: // its Targets function can have broken the transaction, and so failed the others
			return p.postpone(ctx, port.Planned{More: true}, batch.failed[:1])
		default:
			return port.Planned{}, fmt.Errorf("plan the events for receiver %s: %w", receiver, err)
		}
	}
}

// postpone records failures, and adds them to the result. It is not part of the transaction, because that can fail.
func (p Planning) postpone(ctx context.Context, planned port.Planned, failed []failedNote) (port.Planned, error) {
	var statements []Statement
	for _, note := range failed {
		planned.Failed = append(planned.Failed, fmt.Errorf("event %d: %w", note.event, note.err))
		statements = append(statements, Exec(p.PostponeSQL, named.Args{
			"id":    note.id,
			"error": store.CleanText(note.err.Error()),
			"wait":  noteBackoff.Wait(note.attempts+1, 0.5).Microseconds(), // no jitter, so that they keep their order
		}))
	}
	if len(statements) == 0 {
		return planned, nil
	}
	if err := p.DB.Write(ctx, statements...); err != nil {
		return port.Planned{}, fmt.Errorf("record why %w: %w", planned.Failed[0], err)
	}
	return planned, nil
}

// noteBatch is one transaction of a Planning.
type noteBatch struct {
	replay  *Replay
	limit   int
	timeout time.Duration // of a Targets function

	planned []OwedNote
	rows    []ReplayRow // their deliveries
	failed  []failedNote
	more    bool // other notes can be due
	refused bool // Insert has failed
}

type failedNote struct {
	OwedNote
	err error
}

func (b *noteBatch) run(ctx context.Context, tables NoteTables) error {
	notes, subscriptions, err := tables.Next(ctx, noteReceivers(b.replay.Keys), b.limit)
	if err != nil || len(notes) == 0 {
		return err
	}
	b.more = len(notes) >= b.limit
	notes = notes[:min(len(notes), b.limit)]
	if err := b.plan(ctx, tables, notes, subscriptions); err != nil || len(b.planned) == 0 {
		return err
	}
	return b.write(ctx, tables)
}

// plan locks no row, because it calls the application's functions.
func (b *noteBatch) plan(ctx context.Context, tables NoteTables, notes []OwedNote, subscriptions []Subscription) error {
	var ids []int64
	for _, note := range notes {
		ids = append(ids, note.event)
	}
	found, err := tables.ReadEvents(ctx, ids)
	if err != nil {
		return err
	}
	events := map[int64]*waybill.Event{}
	for _, event := range found {
		events[event.ID] = event
	}
	began := time.Now()
	done := map[int64]bool{} // a renamed receiver can have two notes of an event
	for _, note := range notes {
		event := events[note.event]
		var err error
		switch {
		case event == nil:
			err = errors.New("the event does not exist: cancel its note")
		case !done[event.ID] && b.wants(event, subscriptions):
			err = b.planEvent(ctx, tables, event, note.late)
		}
		if err != nil {
			b.failed = append(b.failed, failedNote{note, err})
		} else {
			b.planned = append(b.planned, note)
			done[note.event] = true
		}
		if time.Since(began) > planningFor || len(b.rows) >= replayRowsAtOnce {
			b.more = true
			break
		}
	}
	return nil
}

// wants is false for an event that no release of the receiver has declared for a long time: see lackedFor.
func (b *noteBatch) wants(event *waybill.Event, subscriptions []Subscription) bool {
	return receives(b.replay.Receiver, event.Name) || slices.ContainsFunc(subscriptions, func(s Subscription) bool {
		return !s.ended && slices.Contains(b.replay.Keys, s.receiver) && s.includes(event.Name)
	})
}

func (b *noteBatch) planEvent(ctx context.Context, tables NoteTables, event *waybill.Event, late bool) (err error) {
	if err := b.replay.Receiver.Accepts(event); err != nil {
		return err
	}
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("targets of receiver %s: panic: %v", b.replay.Receiver.Key, value)
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	plan, err := tables.Plan(ctx, event)
	if err != nil {
		return err
	}
	ordinary := late && flow.Declared(b.replay.Receiver).Latest
	for _, planned := range plan.Deliveries {
		planned.DueAt = b.replay.dueAt(event, planned)
		b.rows = append(b.rows, ReplayRow{PlannedDelivery: planned, Event: event.ID, Ordinary: ordinary})
	}
	return nil
}

// write replaces the notes by their deliveries. It skips an event if an operator has cancelled its note. It also
// skips one that has a delivery already, from a replay or from a program that declares a former key.
func (b *noteBatch) write(ctx context.Context, tables NoteTables) error {
	var ids []int64
	for _, note := range b.planned {
		ids = append(ids, note.id)
	}
	events, err := tables.Remove(ctx, ids)
	if err != nil {
		return err
	}
	existing, err := tables.Existing(ctx, events)
	if err != nil {
		return err
	}
	missing := map[int64]bool{}
	for _, event := range events {
		missing[event] = true
	}
	for _, delivery := range existing {
		delete(missing, delivery.Event)
	}
	rows := slices.DeleteFunc(b.rows, func(row ReplayRow) bool { return !missing[row.Event] })
	if len(rows) == 0 {
		return nil
	}
	err = tables.Insert(ctx, rows)
	b.refused = err != nil
	return err
}

// FindNotes returns the statement for a poll that sets work.Notes, or none. text returns those of @note_receivers that
// have a note that can be planned now.
func FindNotes(reg *waybill.Registry, text string, work *hint.Work) []Statement {
	keys := SubscribingKeys(reg)
	if len(keys) == 0 {
		return nil
	}
	read := func(r scan.Row, key *string) error {
		var noteReceiver string
		err := r.Scan(&noteReceiver)
		subscriber, _ := stored.Subscriber(noteReceiver)
		*key = reg.Keys(subscriber)[0]
		return err
	}
	return []Statement{Query(&work.Notes, read, text, named.Args{"note_receivers": noteReceivers(keys)})}
}
