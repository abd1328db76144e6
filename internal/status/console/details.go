package console

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/internal/status/actionlog"
	"github.com/waybill-go/waybill/internal/status/figures"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
)

// These are the parts of lower packages that commands and pages need as they are.
type (
	OwnIDs          = port.OwnIDs
	SharedRate      = read.SharedRate
	StillWaiting    = read.StillWaiting
	RetentionChange = actionlog.RetentionChange
)

const PageSize = read.PageSize

var (
	Advise         = read.Advise
	SharedRates    = read.SharedRates
	DescribePrune  = prune.Describe
	CheckRetention = prune.CheckRecorded
	Retentions     = prune.Recorded
	RetentionText  = prune.Span
)

// AddPayloadStarts sets the PayloadStart of deliveries.
func AddPayloadStarts(ctx context.Context, st store.Store, deliveries []store.Delivery) error {
	return figures.TableOf(st).AddPayloadStarts(ctx, deliveries)
}

// IsSuppressed reports whether a replay would skip an event.
func IsSuppressed(ctx context.Context, st store.Store, event int64) (bool, error) {
	return figures.TableOf(st).IsSuppressed(ctx, event)
}

// HasNestedFailures reports whether a batch that is nested in this one has failed deliveries.
func HasNestedFailures(ctx context.Context, st store.Store, batch int64) (bool, error) {
	failing, err := batches.TableOf(st).FailingWithin(ctx, batch)
	return slices.ContainsFunc(failing, func(b batches.Failing) bool { return b.ID != batch }), err
}

// RecordedBy returns those of some events that were recorded by a time, newest first.
func RecordedBy(ctx context.Context, st store.Store, events []int64, until time.Time) (kept []int64, err error) {
	for ids := range slices.Chunk(events, PageSize) {
		found, err := st.Events(ctx, store.EventFilter{IDs: ids, Until: until, Limit: -1, NoPayload: true})
		if err != nil {
			return nil, err
		}
		for _, event := range found {
			kept = append(kept, event.ID)
		}
	}
	slices.Sort(kept)
	slices.Reverse(kept)
	return kept, nil
}

// HaltsOf returns a sentence for each reason why a lane's deliveries aren't running now.
func HaltsOf(ctx context.Context, st store.Store, lane string) (all []string, err error) {
	now, err := read.OverviewOf(ctx, st)
	if err != nil {
		return nil, err
	}
	if known := now.Lane(lane); known == nil || known.Workers == 0 {
		all = append(all, "No worker is running for this lane. The forecast assumes that you start the slots below.")
	} else if slots, _ := now.Slots(lane); slots == 0 { // such as a RabbitMQ Outbox that can't reach its broker
		all = append(all, "This lane's workers are running, but can't deliver right now. The forecast assumes that they recover.")
	}
	for _, pause := range now.Pauses {
		if cmp.Or(now.LaneOf(pause.Receiver), pause.Lane) == lane {
			what := cmp.Or(stored.ShownName(pause.Receiver), "This lane")
			all = append(all, what+" is paused. The forecast assumes that you resume it.")
		}
	}
	return all, nil
}
