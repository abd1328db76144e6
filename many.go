package waybill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/waybill-go/waybill/internal/ambient/many"
)

const (
	defaultMaxEvents = 100
	maxMaxEvents     = 10_000
	// commonKey is the key of the events that don't have one, because events only gather behind a key.
	commonKey = "all"
)

// OnMany is like [On], but passes up to [Options.MaxEvents] waiting events to each call, for destinations that accept
// many in one request. The events gather in the database, for [Options.Delay] or while the previous call is running.
//
// All events of a call have the same [Flow.Key], and each key has one call at a time. Events without a key share the
// key "all". Limits count calls rather than events.
//
// If run returns an error, Waybill retries the events in smaller and smaller calls, and only uses up an attempt once an
// event fails on its own. An event can therefore be in more calls than MaxAttempts. If you know which events have
// failed, return [Except] instead.
//
// The context doesn't belong to any one event. To fire an event, log or use package batch on behalf of one, get its
// delivery from [DeliveriesFrom], and pass the result of [Delivery.Context] instead.
//
// The rarer cases, which docs/many.md omits:
//
//   - Middleware and hooks get the call's first delivery, and the span belongs to the trace of that event. If a
//     middleware doesn't call the receiver, its result only applies to that delivery.
//   - If you wrap the store to change payloads, do so in Events as well as in Take.
//   - If a split leaves an event alone on its last attempt, its failure doesn't count while the destination may be at
//     fault, so that a brief outage doesn't fail it for good. That can take several minutes.
//   - Several bad events in a row look like an outage. The good events of their call then wait for a backoff, so use
//     [Except] or [Permanent] if that can happen.
//   - A timeout that you report with [Except] only counts once the event is alone, because another event may have used
//     up the time.
//   - If a middleware swallows the error of a call, Waybill repeats its events in smaller calls until each is alone. The
//     events that you report with [Except] are still logged, and still reach the hooks and the trace.
//   - You can change a receiver from [On] to OnMany while it has a backlog, which then runs with one event in each call.
//
// Waybill pauses between the smaller calls, so lower Backoff.Base below a second if your destination often fails at
// random. While a destination is busy or down, the backlog stays in large calls, but now and then an event is tried
// alone, which uses up one of its attempts. If a destination never allows two requests in a row, a bad event can hold up
// its key for minutes.
//
// If a call keeps crashing its worker, its events run in smaller calls too. An event that crashes its worker on its own
// then waits for the length of its lease, and unless the receiver is ordered, the others don't wait for it.
func OnMany[T any](reg *Registry, key string, run func(ctx context.Context, events []T) error, opts ...Options) {
	options := option(reg, key, opts)
	options.MaxEvents = cmp.Or(options.MaxEvents, defaultMaxEvents)
	receiver := manyReceiver[T]{reg: reg, run: run, ordered: options.Flow != nil && options.Flow.Ordered}
	reg.addTyped(reflect.TypeFor[T](), Receiver{Key: key, Options: options, Run: receiver.call, takesMany: true})
}

// DeliveriesFrom returns the delivery of each event that an [OnMany] receiver was given, in the same order. Use their
// idempotency keys rather than one for the whole call, because a retry can combine the events differently. It returns
// a single delivery in other receivers, and nil outside a receiver.
func DeliveriesFrom(ctx context.Context) []*Delivery {
	if all := many.From[Delivery](ctx); all != nil {
		return all
	}
	if d := DeliveryFrom(ctx); d != nil {
		return []*Delivery{d}
	}
	return nil
}

type manyReceiver[T any] struct {
	reg     *Registry
	run     func(context.Context, []T) error
	ordered bool
}

// call is the receiver's Run. It leaves out the events that it can't decode, and reports them as single failures.
func (m manyReceiver[T]) call(ctx context.Context, first *Delivery) error {
	all := many.From[Delivery](ctx)
	if all == nil {
		all = []*Delivery{first}
	}
	var events []T
	var passed []*Delivery
	var places []int // of the events in all
	failed := map[int]error{}
	for i, d := range all {
		event, err := Decode[T](m.reg, d.Event)
		if err == nil {
			events, passed, places = append(events, event), append(passed, d), append(places, i)
			continue
		}
		failed[i] = err
		if m.ordered {
			break
		}
	}
	if len(events) > 0 {
		exceptions, err := m.runAndBlame(ctx, passed, events)
		if err != nil {
			return err
		}
		for i, err := range exceptions {
			failed[places[i]] = err
		}
	}
	if len(failed) == 0 || len(all) == 1 {
		return failed[0]
	}
	return &many.Failures{ByIndex: failed}
}

func (r *Receiver) checkMany() error {
	switch f := r.Flow; {
	case r.MaxEvents == 0:
	case !r.takesMany:
		return errors.New("it handles one event at a time: remove MaxEvents, or declare it with OnMany")
	case r.MaxEvents < 0 || r.MaxEvents > maxMaxEvents:
		return fmt.Errorf("max events %d is not between 1 and %d", r.MaxEvents, maxMaxEvents)
	case f != nil && f.Latest:
		return errors.New("only one event of a key is the latest: remove Flow.Latest, or declare the receiver with On")
	case f != nil && f.PerKey.Concurrency > 1:
		return fmt.Errorf("a key has one call at a time: remove its concurrency of %d, and use more keys", f.PerKey.Concurrency)
	}
	return nil
}

// gatherByKey gives an unordered receiver of OnMany what an ordered one already has: a key for every event, and one run
// at a time for each key.
func (r *Receiver) gatherByKey() {
	if r.MaxEvents == 0 || (r.Flow != nil && r.Flow.Ordered) {
		return
	}
	r.Flow = cmp.Or(r.Flow, &Flow{}).withDefaults()
	r.Flow.PerKey.Concurrency = 1
	declared := r.Flow.Key
	r.Flow.Key = func(reg *Registry, event *Event) (key string, err error) {
		if declared != nil {
			key, err = declared(reg, event)
		}
		return cmp.Or(key, commonKey), err
	}
}
