package waybill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"

	"github.com/waybill-go/waybill/internal/base/many"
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
// The rarer cases, which docs/many.md omits:
//
//   - Middleware, the trace span, [DeliveryFrom] and the cause of events that you fire all refer to the call's first
//     delivery. If a middleware doesn't call the receiver, its result only applies to that delivery.
//   - If you wrap the store to change payloads, do so in Events as well as in Take.
//   - If two calls with the same first event crash the worker, that event runs alone, and the others run in calls of a
//     tenth of the size.
//   - Deliveries that were fired without a key, before the receiver used OnMany, get one call each.
func OnMany[T any](reg *Registry, key string, run func(ctx context.Context, events []T) error, opts ...Options) {
	options := option(opts)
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

// Except returns an error that tells Waybill that all events of an [OnMany] call have succeeded, except for those at
// the given indexes. Each error applies to its own event, and can be [Permanent], [Unavailable] and so on. Nil errors
// are ignored, and if there are no others, Except returns nil. If you mark the result itself or join it with another
// error, the whole call fails.
//
// With [Flow.Ordered], only the events before the first failure succeed. The failed event then begins the next call,
// and its error counts if it fails there too. An event that would fire [Options.OnFailure] can also get one more call.
func Except(failed map[int]error) error {
	failed = maps.Clone(failed)
	maps.DeleteFunc(failed, func(_ int, err error) bool { return err == nil })
	if len(failed) == 0 {
		return nil
	}
	return &exceptError{many.Failures{ByIndex: failed}}
}

// exceptError has indexes of the events that the receiver saw, which may be fewer than the call's deliveries.
type exceptError struct{ many.Failures }

// exceptionsIn returns the argument of Except, or nil if err also says something about the whole call.
func exceptionsIn(err error) map[int]error {
	if IsPermanent(err) || IsCancel(err) || IsUnavailable(err) {
		return nil
	}
	for ; err != nil; err = errors.Unwrap(err) { // unlike errors.As, this stops at joined errors
		if except, ok := err.(*exceptError); ok {
			return except.ByIndex
		}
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
		err := m.run(many.With(ctx, passed), events)
		exceptions := exceptionsIn(err)
		if err != nil && exceptions == nil {
			return err
		}
		for i, err := range exceptions {
			if i < 0 || i >= len(events) {
				return fmt.Errorf("the index %d given to Except is not between 0 and %d: %v", i, len(events)-1, err)
			}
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
