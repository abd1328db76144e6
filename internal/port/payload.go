package port

import (
	"context"
	"maps"
	"slices"

	"github.com/waybill-go/waybill/store"
)

// PayloadStart is how many characters of a payload a list has.
const PayloadStart = 200

// AddPayloadStarts sets PayloadStart in deliveries. A wrapper can decrypt or hide payloads, so a wrapped store is
// asked for the whole events, except those that are too large for PayloadStarts.
func (p Port) AddPayloadStarts(ctx context.Context, deliveries []store.Delivery) error {
	var events []int64
	for _, d := range deliveries {
		events = append(events, d.EventID)
	}
	starts, err := p.PayloadStarts(ctx, events)
	if err != nil {
		return err
	}
	if p.wrapped {
		maps.DeleteFunc(starts, func(_ int64, start string) bool { return start == "…" })
		if starts, err = p.startsOfWrapper(ctx, slices.Collect(maps.Keys(starts))); err != nil {
			return err
		}
	}
	for i, d := range deliveries {
		start := []rune(starts[d.EventID]) // also replaces invalid UTF-8
		if len(start) > PayloadStart {
			start = append(start[:PayloadStart-1], '…')
		}
		deliveries[i].PayloadStart = string(start)
	}
	return nil
}

func (p Port) startsOfWrapper(ctx context.Context, ids []int64) (map[int64]string, error) {
	if len(ids) == 0 { // the filter would select all
		return nil, nil
	}
	events, err := p.given.Events(ctx, store.EventFilter{IDs: ids, Limit: -1})
	starts := map[int64]string{}
	for _, event := range events {
		starts[event.ID] = string(event.Payload[:min(len(event.Payload), 4*PayloadStart+1)])
	}
	return starts, err
}

func (foreign) PayloadStarts(context.Context, []int64) (map[int64]string, error) { return nil, nil }
