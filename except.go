package waybill

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/waybill-go/waybill/internal/base/many"
)

// Except returns an error that tells Waybill that all events of an [OnMany] call have succeeded, except for those at
// the given indexes.
//
// If your receiver uses its own transaction, commit it before you return Except. Helpers such as pgx.BeginFunc and
// GORM's Transaction roll back on any error, including this one. Waybill can't see that, so it would record the other
// events as successes although their writes are lost. A transaction in a middleware is safe, because middleware sees
// nil if any event has succeeded.
//
// The indexes refer to the events in the order in which you received them, so sort or filter a copy of the slice. If
// Waybill finds another of the call's events at an index that you report, it logs a warning and runs both again.
//
// Each error applies to its own event, and can be [Permanent], [Unavailable] and so on. Nil errors are ignored, and if
// there are no others, Except returns nil. If you mark the result itself or join it with another error, the whole call
// fails.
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

// runAndBlame calls the receiver, and returns either the errors of single events or that of the whole call.
func (m manyReceiver[T]) runAndBlame(ctx context.Context, events []T) (map[int]error, error) {
	before := slices.Clone(events)
	err := m.run(ctx, events)
	if doubt := many.DoubtOf(ctx); doubt != nil {
		return nil, doubt
	}
	reported := exceptionsIn(err)
	if reported == nil {
		return nil, err
	}
	for i, err := range reported {
		if i < 0 || i >= len(events) {
			return nil, fmt.Errorf("the index %d given to Except is not between 0 and %d: %v", i, len(events)-1, err)
		}
	}
	failed := maps.Clone(reported)
	if candidates := m.movedFailures(reported, before, events); len(candidates) > 0 {
		LoggerFrom(ctx).Warn("the receiver has reordered its events, so each one that Except may mean runs again: "+
			"sort or filter a copy, and report the original indexes", "candidates", len(candidates))
		maps.Copy(failed, candidates)
	}
	return failed, nil
}

// movedFailures finds the reported indexes that hold another event than before the call. The receiver may mean either
// of the two, so both get an error that can't make them fail for good. An event that the receiver has only edited is
// equal to no other, and keeps its own error.
func (m manyReceiver[T]) movedFailures(reported map[int]error, before, after []T) map[int]error {
	candidates := map[int]error{}
	var err error
	for i := range after {
		if own := reported[i]; own != nil || !m.ordered { // an ordered receiver may have skipped all after a failure
			err = own
		}
		if err == nil || reflect.DeepEqual(&after[i], &before[i]) {
			continue
		}
		shared := err // waiting for a destination does the wrong event no harm, and an outage must not split the calls
		if !IsUnavailable(err) || IsPermanent(err) || IsCancel(err) {
			shared = many.Unclear("the receiver has reordered its events, so this error may be another one's: %v", err)
		}
		for j := range before {
			if reflect.DeepEqual(&after[i], &before[j]) {
				candidates[i], candidates[j] = shared, shared
			}
		}
	}
	return candidates
}
