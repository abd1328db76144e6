package ops

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
)

// A program that does not declare a subscriber cannot create its deliveries. It writes a note, which is a pending
// row with a special receiver name. The subscriber's relay then plans the event: it replaces the note by the
// deliveries. Operators never see that name. For them a note is an unplanned delivery of the subscriber.

// owedTo returns the receiver for which a row is owed, and whether the row is a note.
func owedTo(name string) (receiver string, note bool) {
	if subscriber, ok := stored.Subscriber(name); ok {
		return subscriber, true
	}
	return name, false
}

// showNotes turns the notes among deliveries into unplanned deliveries of their subscribers.
func showNotes(deliveries []store.Delivery) {
	for i := range deliveries {
		d := &deliveries[i]
		d.Receiver, d.Unplanned = owedTo(d.Receiver)
		if d.Unplanned && d.AvailableAt.Equal(stored.OwnKey.Time()) { // a new note is due, and has this time for its order
			d.AvailableAt = d.DueAt
		}
	}
}

// addNotes counts notes as waiting deliveries. They are not due for a run, because no worker can help. So the
// rules for late deliveries do not get their age, and conclude adds it to Oldest.
func (r *Receiver) addNotes(count store.Count) {
	added := max(0, count.Rows-r.Unplanned) // a renamed receiver has a note of each event for each name
	r.Waiting += added
	r.Unplanned += added
	r.unplannedSince = clock.EarliestSet(r.unplannedSince, count.OwedSince)
	r.planError = cmp.Or(r.planError, count.LastError)
}

// Subscription lets a receiver get the events of programs that do not declare it.
type Subscription struct {
	Receiver string    `json:"receiver"`
	Events   []string  `json:"events"` // names and patterns
	Since    time.Time `json:"since"`
	Served   bool      `json:"served"`    // a running relay declares the receiver with Subscribe
	ServedAt time.Time `json:"served_at"` // when one last ran, to the hour
	// Unplanned is the number of events for which its relay has not created the deliveries yet.
	Unplanned      int64     `json:"unplanned"`
	UnplannedSince time.Time `json:"unplanned_since,omitzero"`
	Error          string    `json:"error,omitempty"` // why one of them cannot be planned
}

// servedWithin is twice the time after which a relay with Subscribe renews ServedAt.
const servedWithin = 2 * time.Hour

// Subscriptions returns all subscriptions, by receiver.
func Subscriptions(ctx context.Context, st store.Store) ([]Subscription, error) {
	r, err := readReport(ctx, st)
	if err != nil {
		return nil, err
	}
	rows, err := r.driver.Subscriptions(ctx)
	if err == nil {
		err = r.driver.CountNotes(ctx, rows)
	}
	if err != nil {
		return nil, err
	}
	all := []Subscription{} // not null in JSON
	for _, row := range rows {
		all = append(all, Subscription{
			Receiver: row.Receiver, Events: row.Events, Since: row.Since,
			Served: !r.plannedSince(row.Receiver).IsZero() && r.At.Sub(row.ServedAt) < servedWithin, ServedAt: row.ServedAt,
			Unplanned: row.Unplanned, UnplannedSince: row.UnplannedSince, Error: row.Error,
		})
	}
	return all, nil
}

// plannedSince returns when the first running relay of a receiver started, or the zero time.
func (r *Report) plannedSince(receiver string) (since time.Time) {
	for _, process := range r.Processes {
		if process.Queue != nil && slices.Contains(process.Queue.Receivers, receiver) {
			since = clock.EarliestSet(since, process.StartedAt)
		}
	}
	return since
}

// readSubscriptions lets addReceivers add the subscribers, also while their programs are down.
func (r *Report) readSubscriptions(ctx context.Context) (err error) {
	r.subscriptions, err = r.driver.Subscriptions(ctx)
	return r.unlessDenied(err)
}
