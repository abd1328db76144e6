package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/status/show"
	"github.com/waybill-go/waybill/store"
)

// DeliveryDetails is a delivery with all that happened to it.
type DeliveryDetails struct {
	store.Delivery
	RecordedAt time.Time       `json:"event_recorded_at"`
	Text       string          `json:"text"`            // one sentence, for a ticket
	Fix        string          `json:"fix,omitempty"`   // the command that helps
	Pause      *store.Pause    `json:"pause,omitempty"` // of its receiver or lane
	History    []store.Attempt `json:"history"`         // ended attempts, oldest first
	// Only Delivery returns these two, and the payload only if it was asked for.
	Done    []Done          `json:"done,omitempty"` // by operators, oldest first
	Payload json.RawMessage `json:"payload,omitempty"`
	// BlockedBy is the failed delivery that blocks its ordered key. It can be this one.
	BlockedBy int64 `json:"blocked_by,omitempty"`
	// ReplacedBy is the delivery of a newer event for which this one was cancelled: see waybill.Flow.Latest.
	ReplacedBy int64 `json:"replaced_by,omitempty"`
	// KeyPause is set while the key of a pending or failed delivery is paused.
	KeyPause *KeyPause `json:"key_pause,omitempty"`

	behind int64 // deliveries that wait behind BlockedBy
}

// List returns a page of deliveries, newest first. next is Filter.Before for the next page,
// or 0 if this is the last one.
func List(ctx context.Context, st store.Store, filter store.Filter) (page []store.Delivery, next int64, err error) {
	if err := read.CheckBatch(ctx, st, filter); err != nil {
		return nil, 0, typed(err)
	}
	if err := cmp.Or(read.CheckPeriod(filter.Since, filter.Until), read.CheckLimit(filter.Limit)); err != nil {
		return nil, 0, typed(err)
	}
	if filter.Event != "" && filter.Since.IsZero() { // a search for a misspelled name takes seconds
		if err := read.CheckEventName(ctx, st, filter.Event); err != nil {
			return nil, 0, typed(err)
		}
	}
	limit := cmp.Or(filter.Limit, 100)
	filter.Limit = limit + 1
	page, err = st.Deliveries(ctx, filter)
	if err != nil {
		return nil, 0, typed(err)
	}
	if len(page) == 0 {
		return []store.Delivery{}, 0, typed(read.CheckNames(ctx, st, filter)) // not null in JSON
	}
	read.ShowPlaceholders(page)
	if err := cmp.Or(read.ShowOutboxFields(ctx, st, page), read.ShowFailureEvents(ctx, st, page)); err != nil {
		return nil, 0, err
	}
	if err := read.ShowBatches(ctx, st, page); err != nil {
		return nil, 0, err
	}
	if len(page) > limit {
		page = page[:limit]
		next = page[limit-1].ID
	}
	return page, next, nil
}

// Delivery returns a delivery with its history. It has the event's payload only if that is
// asked for.
func Delivery(ctx context.Context, st store.Store, id int64, payload bool) (*DeliveryDetails, error) {
	found, err := st.Deliveries(ctx, store.Filter{IDs: []int64{id}})
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, typed(read.NotFound("delivery", id))
	}
	event, err := findEvent(ctx, st, found[0].EventID)
	_, deleted := errors.AsType[*NotFoundError](err)
	if deleted {
		event = &waybill.Event{}
	} else if err != nil {
		return nil, err
	}
	explained, err := explain(ctx, st, event, found, store.HistoryFilter{Delivery: id})
	if err != nil {
		return nil, err
	}
	details := detailsOf(explained[0])
	if deleted {
		details.Text += "; its event is deleted, so it cannot run again"
		details.Fix = ""
	} else if event.Payload == nil && details.Status.Settled() {
		details.Text += "; its payload is deleted, so it cannot run again"
		details.Fix = ""
	}
	if payload {
		details.Payload = payloadOf(event)
	}
	details.Done, err = doneTo(ctx, st, &details)
	return &details, err
}

func explain(
	ctx context.Context, st store.Store, event *waybill.Event, deliveries []store.Delivery, filter store.HistoryFilter,
) ([]show.Explained, error) {
	now, err := read.OverviewOf(ctx, st)
	if err != nil {
		return nil, err
	}
	if err := read.ShowBatches(ctx, st, deliveries); err != nil {
		return nil, err
	}
	return show.Explain(ctx, st, now, event.RecordedAt, deliveries, filter)
}

func detailsOf(d show.Explained) DeliveryDetails {
	return DeliveryDetails{
		Delivery: d.Delivery, RecordedAt: d.RecordedAt, Text: d.Text, Fix: d.Fix, Pause: d.Pause, History: d.History,
		BlockedBy: d.BlockedBy, ReplacedBy: d.ReplacedBy, KeyPause: (*KeyPause)(d.KeyPause), behind: d.Wait.Behind,
	}
}
