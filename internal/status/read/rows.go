package read

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/incoming"
	"github.com/waybill-go/waybill/store"
)

// PageSize is how many rows one statement reads.
const PageSize = 1000

// ActionEvent is the name of the events that record what operators did.
const ActionEvent = "waybill.action"

// EachDelivery calls visit for all matching deliveries, the newest first. It ignores the filter's limit.
func EachDelivery(ctx context.Context, st store.Store, filter store.Filter, visit func(store.Delivery)) error {
	if err := CheckBatch(ctx, st, filter); err != nil {
		return err
	}
	filter.Limit = max(PageSize, len(filter.Events)/4) // each page looks up all these events
	if filter.Since.IsZero() {
		filter.Since = time.Unix(0, 0) // without a time, stores can leave out old ones
	}
	if len(filter.IDs) > PageSize { // each page would look them all up
		ids := slices.Compact(slices.Sorted(slices.Values(filter.IDs)))
		for _, filter.IDs = range slices.Backward(slices.Collect(slices.Chunk(ids, PageSize))) {
			if err := EachDelivery(ctx, st, filter, visit); err != nil {
				return err
			}
		}
		return nil
	}
	for {
		page, err := st.Deliveries(ctx, filter)
		if err != nil {
			return err
		}
		ShowPlaceholders(page)
		for _, delivery := range page {
			visit(delivery)
		}
		if len(page) < filter.Limit {
			return nil
		}
		filter.Before = page[filter.Limit-1].ID
	}
}

// DeliveryIDs returns the ids of the matching deliveries that keep accepts, the oldest first.
func DeliveryIDs(
	ctx context.Context, st store.Store, filter store.Filter, keep func(store.Delivery) bool,
) (ids []int64, err error) {
	err = EachDelivery(ctx, st, filter, func(d store.Delivery) {
		if keep(d) {
			ids = append(ids, d.ID)
		}
	})
	slices.Reverse(ids)
	return ids, err
}

// A program that does not declare a subscriber cannot create its deliveries. It writes a placeholder, which is a
// pending row with a special receiver name. The subscriber's relay then plans the event: it replaces the placeholder
// by the deliveries. Operators never see that name. For them it is an unplanned delivery of the subscriber.

// owedTo returns the receiver for which a row is owed, and whether the row is a placeholder.
func owedTo(name string) (receiver string, placeholder bool) {
	if subscriber, ok := stored.Subscriber(name); ok {
		return subscriber, true
	}
	return name, false
}

// ShowPlaceholders turns the placeholders among deliveries into unplanned deliveries of their subscribers.
func ShowPlaceholders(deliveries []store.Delivery) {
	for i := range deliveries {
		d := &deliveries[i]
		d.Receiver, d.Unplanned = owedTo(d.Receiver)
		if d.Unplanned && d.AvailableAt.Equal(stored.OwnKey.Time()) { // a new one is due; this time only sorts it
			d.AvailableAt = d.DueAt
		}
	}
}

// ShowOutboxFields sets the queue, the type and the id of the deliveries that are Asynq's tasks, and the
// route, the type and the id of RabbitMQ's messages.
func ShowOutboxFields(ctx context.Context, st store.Store, deliveries []store.Delivery) error {
	byEvent := map[int64]*store.Delivery{} // such an event has one delivery
	var ids []int64
	for i := range deliveries {
		d := &deliveries[i]
		d.AsynqQueue = stored.AsynqQueue(d.Receiver)
		if d.AsynqQueue != "" || stored.IsRabbitMQOutbox(d.Receiver) {
			byEvent[d.EventID] = d
			ids = append(ids, d.EventID)
		}
	}
	for part := range slices.Chunk(ids, PageSize) {
		events, err := st.Events(ctx, store.EventFilter{IDs: part, Limit: -1, NoPayload: true})
		if err != nil {
			return err
		}
		for _, event := range events {
			var task struct{ ID, Type string }
			if d := byEvent[event.ID]; stored.IsRabbitMQOutbox(d.Receiver) {
				showMessage(d, event)
			} else if json.Unmarshal([]byte(event.Headers[stored.AsynqHeader]), &task) == nil {
				d.TaskID, d.TaskType = task.ID, task.Type
			}
		}
	}
	return nil
}

func showMessage(d *store.Delivery, event *waybill.Event) {
	run := waybill.Delivery{Event: event, Receiver: d.Receiver}
	d.Exchange, d.RoutingKey = event.Headers[stored.ExchangeHeader], event.Headers[stored.RoutingKeyHeader]
	d.MessageType = event.Headers[stored.MessageTypeHeader]
	d.MessageID = cmp.Or(event.Headers[stored.MessageIDHeader], run.IdempotencyKey())
}

// IsDeletedTask reports whether Asynq's tools or the Inspector have deleted the task. Asynq cannot bring such a
// task back, so a retry takes it only by its id.
func IsDeletedTask(d store.Delivery) bool {
	return d.Status == waybill.Cancelled && d.Answer == stored.DeletedAnswer
}

// IncomingIDs returns the ids of matching rows, oldest first. A limit of 0 selects all. It reads pages, because rows
// have payloads.
func IncomingIDs(ctx context.Context, st store.Store, filter incoming.Filter) (ids []int64, err error) {
	table := incoming.TableOf(st)
	page := filter
	page.Limit = PageSize
	for {
		rows, err := table.Rows(ctx, page)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			ids = append(ids, row.ID)
			page.After = row.ID
			if len(ids) == filter.Limit {
				return ids, nil
			}
		}
		if len(rows) < PageSize {
			return ids, nil
		}
	}
}

// CheckIncoming returns an error if one of the ids has no row.
func CheckIncoming(ctx context.Context, st store.Store, ids []int64) error {
	for part := range slices.Chunk(ids, PageSize) {
		found, err := IncomingIDs(ctx, st, incoming.Filter{IDs: part})
		if err != nil {
			return err
		}
		for _, id := range part {
			if !slices.Contains(found, id) {
				const remedy = "correct the id; a relay deletes a row when it fires the event"
				return input.NotFoundf("there is no incoming row %d: %s", id, remedy)
			}
		}
	}
	return nil
}

// IDBefore returns the id of the last event before a time, or one near it, because the ids of
// long transactions are not in the order of their times.
func IDBefore(ctx context.Context, st store.Store, at time.Time) (int64, error) {
	return SearchID(ctx, st, at, 0, 0)
}

// SearchID is IDBefore for a time after the event low. Its result can be too small by up to slack.
//
// No index has the times, so each step reads one event by its id. The steps grow until they pass
// the time, and then the search halves the rest.
func SearchID(ctx context.Context, st store.Store, at time.Time, low, slack int64) (int64, error) {
	high := int64(math.MaxInt64)
	step := max(slack, 1000)
	for high-low > slack {
		step = min(step, (high-low)/2)
		next, err := st.Events(ctx, store.EventFilter{After: low + step, Limit: 1, NoPayload: true})
		switch {
		case err != nil:
			return 0, err
		case len(next) == 0 || !next[0].RecordedAt.Before(at):
			high = low + step
		default:
			low = next[0].ID
			step *= 2
		}
	}
	return low, nil
}

// ChunkTimeout limits one transaction of an action, because a row can be locked for hours.
const ChunkTimeout = 10 * time.Second

// StillWaiting is the error of ops.Attempt if the retry has taken effect, but no attempt has ended in time.
type StillWaiting string

func (e StillWaiting) Error() string { return string(e) }
