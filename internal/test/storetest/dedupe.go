package storetest

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
)

var dedupeCases = []testCase{
	{"refuses a second event with the same key, and the transaction can go on", func(b *testBundle) {
		b.setup("a")
		keyed := waybill.Envelope{Event: parcel{N: 1}, DedupeKey: "parcel-1"}
		first := b.fire(keyed)[0]
		b.must(b.Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
			b.wantDuplicate(in, first, keyed)
			_, err := in.FireAll(ctx, parcel{N: 2})
			return err
		}))
		equal(b, "events", len(b.events()), 2)
		equal(b, "rows", len(b.rows()), 2)
	}},
	{"writes none of the events if one is a duplicate", func(b *testBundle) {
		b.setup("a")
		first := b.fire(waybill.Envelope{Event: parcel{}, DedupeKey: "used"})[0]
		b.wantDuplicate(b.Store, first, parcel{}, waybill.Envelope{Event: parcel{}, DedupeKey: "free"},
			waybill.Envelope{Event: parcel{}, DedupeKey: "used"}, parcel{})
		equal(b, "events", len(b.events()), 1)
		equal(b, "rows", len(b.rows()), 1)
		b.fire(waybill.Envelope{Event: parcel{}, DedupeKey: "free"})
	}},
	{"refuses two events with the same key in one call", func(b *testBundle) {
		b.setup("a")
		keyed := waybill.Envelope{Event: parcel{}, DedupeKey: "k"}
		ids, err := b.Store.FireAll(b.ctx, keyed, keyed)
		if !errors.Is(err, waybill.ErrDuplicate) || len(ids) != 0 { // no event with the key is left
			b.Fatalf("got ids %v and error %v, want ErrDuplicate alone", ids, err)
		}
		equal(b, "events", len(b.events()), 0)
		equal(b, "rows", len(b.rows()), 0)
	}},
	{"tells another kind of event with the same key from a duplicate", func(b *testBundle) {
		b.setup("a")
		keyed := waybill.Envelope{Event: parcel{}, DedupeKey: "order-7"}
		paid := waybill.Envelope{Event: waybill.Event{Name: "paid", Payload: []byte("{}")}, DedupeKey: "order-7"}
		_, together := b.Store.FireAll(b.ctx, keyed, paid)
		b.fire(keyed)
		ids, later := b.Store.FireAll(b.ctx, paid)
		for _, err := range []error{together, later} {
			if !errors.Is(err, port.ErrOtherEvent) || errors.Is(err, waybill.ErrDuplicate) || len(ids) != 0 {
				b.Fatalf("got ids %v and error %v", ids, err)
			}
		}
		equal(b, "events", len(b.events()), 1)
	}},
	{"frees the key of a transaction that rolls back", func(b *testBundle) {
		b.setup("a")
		keyed := waybill.Envelope{Event: parcel{}, DedupeKey: "k"}
		err := b.Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
			_, err := in.FireAll(ctx, keyed)
			return errors.Join(err, errRollBack)
		})
		if !errors.Is(err, errRollBack) {
			b.Fatal(err)
		}
		b.fire(keyed)
		equal(b, "rows", len(b.rows()), 1)
	}},
	{"accepts one of eight events with the same key at the same time", func(b *testBundle) {
		b.setup("a")
		var fired, refused atomic.Int32
		var wg sync.WaitGroup
		for i := range 8 {
			wg.Go(func() {
				_, err := b.Store.FireAll(b.ctx, parcel{N: i}, waybill.Envelope{Event: parcel{N: i}, DedupeKey: "once"})
				switch {
				case err == nil:
					fired.Add(1)
				case errors.Is(err, waybill.ErrDuplicate):
					refused.Add(1)
				default:
					b.Error(err)
				}
			})
		}
		wg.Wait()
		equal(b, "accepted and refused", [2]int32{fired.Load(), refused.Load()}, [2]int32{1, 7})
		equal(b, "rows", len(b.rows()), 2)
	}},
}

// wantDuplicate fails the test unless firing returns ErrDuplicate and the id of the
// earlier event alone.
func (b *testBundle) wantDuplicate(st store.Store, earlier int64, events ...any) {
	b.Helper()
	ids, err := st.FireAll(b.ctx, events...)
	if !errors.Is(err, waybill.ErrDuplicate) {
		b.Fatalf("got error %v, want ErrDuplicate", err)
	}
	equal(b, "ids", ids, []int64{earlier})
}
