package ops

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/ops/internal/read"
	"github.com/waybill-go/waybill/ops/internal/show"
	"github.com/waybill-go/waybill/store"
)

// Cause is why attempts to a receiver have failed.
type Cause struct {
	store.ErrorCount
	Pause *store.Pause `json:"pause,omitempty"` // of the receiver or its lane
}

// Errors returns why attempts have failed since a time, most frequent first. Errors with the
// same cause are one entry, which has the text of the newest one. Its Failed counts the
// deliveries that FailedBetween returns for its First and Last.
func Errors(ctx context.Context, st store.Store, since time.Time) ([]Cause, error) {
	counts, err := show.Errors(ctx, st, since)
	if err != nil {
		return nil, err
	}
	now, err := read.OverviewOf(ctx, st)
	if err != nil {
		return nil, err
	}
	causes := []Cause{} // not null in JSON
	for _, count := range counts {
		causes = append(causes, Cause{count, now.PauseOf(count.Receiver)})
	}
	return causes, nil
}

// FailedWith returns the ids of a receiver's failed deliveries whose last error has the same cause
// as an error.
func FailedWith(ctx context.Context, st store.Store, receiver, text string) (ids []int64, err error) {
	return FailedBetween(ctx, st, receiver, text, time.Time{}, time.Time{})
}

// FailedBetween is FailedWith for deliveries that failed from first to last. A zero time sets no limit.
func FailedBetween(
	ctx context.Context, st store.Store, receiver, text string, first, last time.Time,
) (ids []int64, err error) {
	ids, err = show.FailedBetween(ctx, st, receiver, text, first, last)
	return ids, typed(err)
}
