package console

import (
	"context"
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// The searches in this file can't use an index, so they only read the newest port.SearchedEvents rows of each kind.

// idempotencyKey matches a UUID of version 5.
var idempotencyKey = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-5[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`)

// FindIdempotencyKey returns the delivery whose idempotency key is a word, or 0 with a note about how far it has searched.
// The key is a digest that isn't stored, so it has to be calculated for each delivery.
func FindIdempotencyKey(ctx context.Context, st store.Store, word string) (delivery int64, note string, err error) {
	if word = strings.ToLower(word); !idempotencyKey.MatchString(word) {
		return 0, "", nil
	}
	for _, filter := range []store.Filter{{Status: waybill.Failed}, {}, {State: stored.Owed}} {
		for range port.SearchedEvents / read.PageSize {
			filter.Limit = read.PageSize
			page, err := st.Deliveries(ctx, filter)
			if err == nil && len(page) > 0 {
				delivery, err = withIdempotencyKey(ctx, st, page, word)
			}
			if delivery != 0 || err != nil {
				return delivery, "", err
			} else if len(page) < read.PageSize {
				break
			}
			filter.Before = page[len(page)-1].ID
		}
	}
	return 0, "searched the idempotency keys of the newest 100,000 deliveries, and of as many failed and unfinished ones", nil
}

func withIdempotencyKey(ctx context.Context, st store.Store, deliveries []store.Delivery, key string) (int64, error) {
	filter, byID := store.EventFilter{NoPayload: true, Limit: -1}, map[int64]*waybill.Event{}
	for _, d := range deliveries {
		filter.IDs = append(filter.IDs, d.EventID)
	}
	events, err := st.Events(ctx, filter)
	for _, event := range events {
		byID[event.ID] = event
	}
	for _, d := range deliveries {
		if run := (waybill.Delivery{Event: byID[d.EventID], Receiver: d.Receiver, Target: d.Target}); run.Event != nil && run.IdempotencyKey() == key {
			return d.ID, nil
		}
	}
	return 0, err
}

// EventsNamed returns the oldest events that match a filter's name and times. Without Since, it only reads new ones.
func EventsNamed(ctx context.Context, st store.Store, of store.Filter, limit int) (all []ops.EventDetails, err error) {
	filter := store.EventFilter{Name: of.Event, Since: of.Since, Until: of.Until, Limit: limit, NoPayload: true}
	if of.Since.IsZero() {
		newest, err := read.IDBefore(ctx, st, time.UnixMicro(math.MaxInt64))
		if err != nil {
			return nil, err
		}
		filter.After = max(0, newest-port.SearchedEvents)
	}
	events, err := st.Events(ctx, filter)
	for _, event := range events {
		details, err := ops.Event(ctx, st, event.ID, false)
		if err != nil {
			return nil, err
		}
		all = append(all, *details)
	}
	return all, err
}
