// Package failure fires the event of a delivery that has failed for good: see waybill.Options.OnFailure. Package record
// calls it in the transaction of the ack. The feature has no table of its own, and only reads events and the history.
package failure

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/panics"
	"github.com/waybill-go/waybill/internal/base/relayed"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/tracing"
	"github.com/waybill-go/waybill/store"
)

const (
	// timeout ends the context of targets functions. It is longer than the usual timeout of a store, so that a slow
	// database does not look like a slow function.
	timeout = 30 * time.Second
	// lockWait is short, because other failures wait for the transaction. A later try finds the lock free.
	lockWait = 250 * time.Millisecond
)

// HasReceiver reports whether a receiver of this program or a subscriber gets an event.
func HasReceiver(ctx context.Context, st store.Store, event string) (bool, error) {
	accepts := func(r *waybill.Receiver) bool { return r.Accepts(&waybill.Event{Name: event}) == nil }
	if slices.ContainsFunc(st.Info().Registry.Receivers(""), accepts) {
		return true, nil
	}
	all, err := subscription.TableOf(st).Active(ctx)
	includes := func(s subscription.Subscription) bool { return stored.Includes(s.Events, event) }
	return slices.ContainsFunc(all, includes), err
}

// Fire fires the failure event of a receiver. The store is inside the transaction that has just recorded the ack.
// That transaction must be rolled back after an error, which is relayed.ErrSlow if a function took too long.
func Fire(ctx context.Context, in store.Store, receiver *waybill.Receiver, ack store.Ack) (err error) {
	defer panics.Catch(&err)
	failed, err := read(ctx, in, ack.DeliveryID)
	if err != nil {
		return err
	}
	envelope := waybill.Envelope{
		Event: waybill.Event{Name: receiver.OnFailure, Payload: encode(describe(receiver, failed, ack.Error))},
	}
	if envelope.Keep, envelope.Delete, err = retentionOfCopy(ctx, in, failed.Event, receiver.OnFailure); err != nil {
		return err
	}
	driver := port.Of(in)
	if driver.HasOneWriter() {
		ctx = relayed.With(ctx, relayed.Firing{Deadline: time.Now().Add(relayed.WriteLockFor)})
	} else if tables := driver.Tables(); tables != nil {
		if err := tables.LimitLockWaits(ctx, sqldb.WaitUpTo(lockWait)); err != nil {
			return err
		}
	}
	// The delivery in the context sets the causation id and the correlation id.
	ctx = failed.Context(tracing.Continue(ctx, failed.Event), nil)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, relayed.ErrSlow)
	defer cancel()
	if _, err = in.FireAll(ctx, envelope); err != nil && errors.Is(context.Cause(ctx), relayed.ErrSlow) {
		return relayed.ErrSlow
	}
	return err
}

// read returns a delivery that has just failed. It asks the store, because a relay has only the claim, and the
// worker of an Outbox has no payload.
func read(ctx context.Context, in store.Store, id int64) (*waybill.Delivery, error) {
	history, err := in.History(ctx, store.HistoryFilter{Delivery: id, Limit: 1})
	if err != nil || len(history) == 0 {
		return nil, cmp.Or(err, fmt.Errorf("delivery %d is missing from the history", id))
	}
	last := history[0]
	d := &waybill.Delivery{
		ID: id, Receiver: last.Receiver, Target: last.Target, Attempt: last.Attempts, Event: &waybill.Event{ID: last.EventID},
	}
	events, err := in.Events(ctx, store.EventFilter{IDs: []int64{last.EventID}})
	if len(events) > 0 {
		d.Event = events[0]
	}
	return d, err
}

func describe(receiver *waybill.Receiver, d *waybill.Delivery, text string) waybill.Failure {
	f := waybill.Failure{
		Receiver: cmp.Or(receiver.RenamedTo(), receiver.Key), Target: d.Target, DeliveryID: d.ID,
		Attempts: d.Attempt, Error: text,
		EventID: d.Event.ID, EventName: d.Event.Name, EventVersion: d.Event.Version, EventPayload: d.Event.Payload,
		AsynqQueue: stored.AsynqQueue(d.Receiver),
	}
	var task struct{ ID, Type, Encoding string }
	if f.AsynqQueue != "" && json.Unmarshal([]byte(d.Event.Headers[stored.AsynqHeader]), &task) == nil {
		f.TaskID, f.TaskType, f.TaskEncoding = task.ID, task.Type, task.Encoding
	}
	return f
}

// encode keeps the bytes of the original payload, which json.Marshal would compact and escape.
func encode(f waybill.Failure) json.RawMessage {
	payload := f.EventPayload
	f.EventPayload = nil
	text, _ := json.Marshal(f) // texts and numbers have no error
	if len(payload) == 0 {
		return text
	}
	return slices.Concat(text[:len(text)-len("}")], []byte(`,"event_payload":`), payload, []byte("}"))
}

// retention is how long an event stays. Zero values are the defaults of the store.
type retention struct {
	keep time.Duration
	when waybill.Deletion
}

// retentionOfCopy returns the stricter settings of the original event and the failure event, because the failure event
// has a copy of the payload.
func retentionOfCopy(
	ctx context.Context, in store.Store, original *waybill.Event, name string,
) (time.Duration, waybill.Deletion, error) {
	inherited, err := recordedRetention(ctx, in, original)
	own := declaredRetention(ctx, in.Info().Registry, name)
	if own.keep == 0 || (inherited.keep > 0 && inherited.keep < own.keep) {
		own.keep = inherited.keep
	}
	if own.when == "" || inherited.when == waybill.WhenSettled {
		own.when = inherited.when
	}
	return own.keep, own.when, err
}

func declaredRetention(ctx context.Context, registry *waybill.Registry, name string) retention {
	probe := waybill.Event{Name: name, Payload: json.RawMessage("{}")}
	plan, err := registry.Plan(waybill.Suppress(ctx, "only the retention is needed"), probe)
	if err != nil { // a missing event has no name
		return retention{}
	}
	return retention{plan.Keep, waybill.Deletion(plan.Event.Headers[stored.DeleteHeader])}
}
