package read

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/internal/feature/failure"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// CheckBatch returns an error if a filter names a batch that doesn't exist.
func CheckBatch(ctx context.Context, st store.Store, filter store.Filter) error {
	if filter.Batch == 0 {
		return nil
	}
	if exists, err := batches.TableOf(st).Exists(ctx, filter.Batch); exists || err != nil {
		return err
	}
	return UnknownBatch(filter.Batch)
}

// RetriesNested reports whether a retry reaches into nested batches. A repair does, but to run finished work again takes
// an explicit choice, because a member that runs again also starts its nested batch again.
func RetriesNested(filter store.Filter) bool {
	isRepair := filter.Status != waybill.Succeeded && filter.Status != waybill.Cancelled
	return filter.Batch != 0 && (filter.Nested || isRepair)
}

// UnknownBatch returns the error for a batch that doesn't exist.
func UnknownBatch(id int64) error {
	return input.NotFoundf("there is no batch %d: it may have been pruned; `%s` lists the others", id, command.Batches)
}

// ShowBatches sets the Batch of deliveries, unless the role may not read batches.
func ShowBatches(ctx context.Context, st store.Store, deliveries []store.Delivery) error {
	if err := batches.TableOf(st).Label(ctx, deliveries); !sqldb.IsDenied(err) {
		return err
	}
	return nil
}

// BatchRetryWarning says which failure events have already fired for a batch's failed deliveries, or returns "". It only
// checks each receiver's newest failure, because pages repeat it every few seconds.
func BatchRetryWarning(ctx context.Context, st store.Store, id int64) (string, error) {
	byReceiver, err := failure.FiredByReceiver(ctx, st)
	var events []string
	for receiver := range byReceiver {
		newest, err := st.Deliveries(ctx, store.Filter{Batch: id, Receiver: receiver, Status: waybill.Failed, Limit: 1})
		if err == nil {
			err = ShowFailureEvents(ctx, st, newest)
		}
		if err != nil {
			return "", err
		}
		if len(newest) > 0 && IsHandled(newest[0]) {
			events = append(events, newest[0].FailureEvent)
		}
	}
	return phrase.LeftOut(fmt.Sprint("failed deliveries in batch ", id), phrase.AddHandled, events...), err
}
