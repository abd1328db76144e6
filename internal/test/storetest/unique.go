package storetest

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

var uniqueCases = []testCase{
	{"refuses a second delivery with the same key, and the transaction can go on", func(b *testBundle) {
		b.setupUnique()
		first := b.fire(job{"x": {"k"}})[0]
		b.must(b.Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
			b.wantUsed(in, "k", first, job{"x": {"other"}, "y": {"k"}, "z": nil})
			_, err := in.FireAll(ctx, job{"x": {"other"}})
			return err
		}))
		equal(b, "events", len(b.events()), 2)
		equal(b, "rows", len(b.rows()), 2)
	}},
	{"compares first keys with first keys, and second keys with second keys", func(b *testBundle) {
		b.setupUnique()
		ids := b.fire(job{"x": {"a", "b"}}, job{"x": {"b", "a"}}, job{"x": {"", "c"}}, job{"x": {"c", ""}}, job{"x": {"", ""}}, job{"x": {"", ""}})
		b.wantUsed(b.Store, "b", ids[0], job{"x": {"free", "b"}})
		b.wantUsed(b.Store, "c", ids[2], job{"x": {"", "c"}})
		b.wantUsed(b.Store, "c", ids[3], job{"x": {"c"}})
		equal(b, "rows", len(b.rows()), 6)
	}},
	{"writes none of the events if one has a key that is in use", func(b *testBundle) {
		b.setupUnique()
		first := b.fire(job{"x": {"k"}})[0]
		b.wantUsed(b.Store, "k", first, job{"x": nil}, waybill.Envelope{Event: job{"x": {"free"}}, DedupeKey: "d"}, job{"x": {"k"}}, job{"x": nil})
		equal(b, "events", len(b.events()), 1)
		equal(b, "rows", len(b.rows()), 1)
		second := b.fire(waybill.Envelope{Event: job{"x": {"free"}}, DedupeKey: "d"})[0]
		b.wantUsed(b.Store, "d", second, job{"x": {"free again"}}, waybill.Envelope{Event: job{"x": {"d"}}, DedupeKey: "d"})
	}},
	{"refuses two deliveries with the same key in one call", func(b *testBundle) {
		b.setupUnique()
		for _, events := range [][]any{{job{"x": {"k"}}, job{"x": {"k"}}}, {job{"x": {"k"}, "y": {"k"}}}} {
			ids, err := b.Store.FireAll(b.ctx, events...)
			if !errors.Is(err, waybill.ErrDuplicate) || len(ids) != 0 {
				b.Fatalf("got ids %v and error %v, want ErrDuplicate alone", ids, err)
			}
		}
		equal(b, "events", len(b.events()), 0)
	}},
	{"frees the keys when the delivery ends", func(b *testBundle) {
		b.setupUnique()
		for _, status := range []waybill.Status{waybill.Succeeded, waybill.Failed, waybill.Cancelled} {
			event := b.fire(job{"x": {"k", "l"}})[0]
			if status == waybill.Cancelled {
				b.cancel(store.Filter{Events: []int64{event}}, 1, 0)
				continue
			}
			d := b.takeNext("job")
			b.record(d, store.Ack{Status: waybill.Pending, Error: "no answer"})
			b.wantUsed(b.Store, "k", event, job{"x": {"k"}})
			d = b.takeNext("job")
			b.wantUsed(b.Store, "l", event, job{"x": {"", "l"}})
			b.record(d, store.Ack{Status: status})
		}
		equal(b, "rows", len(b.rows()), 0)
	}},
	{"leaves out a retry whose key is in use", func(b *testBundle) {
		b.setupUnique()
		fail := func(event job) int64 {
			b.fire(event)
			d := b.takeNext("job")
			b.record(d, store.Ack{Status: waybill.Failed})
			return d.ID
		}
		first, second, plain := fail(job{"x": {"", "k"}}), fail(job{"x": {"", "k"}}), fail(job{"x": nil})
		holder := b.fire(job{"x": {"", "k"}})[0]
		b.retry(store.Filter{}, 1)
		equal(b, "status of the one without a key", b.delivery(plain).Status, waybill.Pending)
		b.cancel(store.Filter{Events: []int64{holder}}, 1, 0)
		b.retry(store.Filter{}, 1) // it takes the key from the next one
		equal(b, "status", [2]waybill.Status{b.delivery(first).Status, b.delivery(second).Status}, [2]waybill.Status{waybill.Pending, waybill.Failed})
		equal(b, "keys of the retry", b.row(first).UniqueKeys, [2]string{"", "k"})
		b.wantUsed(b.Store, "k", b.row(first).EventID, job{"x": {"", "k"}})
		b.cancel(store.Filter{IDs: []int64{first}}, 1, 0)
		b.retry(store.Filter{}, 1)
		equal(b, "status of the second", b.delivery(second).Status, waybill.Pending)
	}},
	{"leaves out a replay whose key is in use", func(b *testBundle) {
		b.setup()
		b.fire(waybill.Event{Name: jobEvent, Payload: []byte(`{"x":["k"]}`)}, waybill.Event{Name: jobEvent, Payload: []byte(`{"x":["k"],"y":["","k"]}`)})
		other := *b
		other.reg = waybill.NewRegistry("shop")
		other.open = func(t *testing.T, reg *waybill.Registry) Harness { return b.Second(t, reg, "") }
		other.setupUnique()
		other.replay("job", store.EventFilter{}, 2)
		equal(b, "targets", []string{b.rows()[0].Target, b.rows()[1].Target}, []string{"x", "y"})
	}},
	{"waits for a transaction that cancels the delivery with the key", func(b *testBundle) {
		b.setupUnique()
		for _, end := range []error{nil, errRollBack} {
			event := b.fire(job{"x": {"k"}})[0]
			var wg sync.WaitGroup
			err := b.Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
				_, _, err := in.Cancel(ctx, store.Filter{Events: []int64{event}})
				b.must(err)
				wg.Go(func() {
					if _, err := b.Store.FireAll(b.ctx, job{"x": {"k"}}); errors.Is(err, waybill.ErrDuplicate) != (end != nil) {
						b.Errorf("after the transaction ended with %v: %v", end, err)
					}
				})
				return end
			})
			wg.Wait()
			equal(b, "end of the transaction", err, end)
			b.cancel(store.Filter{}, 1, 0)
		}
	}},
	{"accepts one of eight deliveries with the same key at the same time", func(b *testBundle) {
		b.setupUnique()
		var fired, refused atomic.Int32
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				_, err := b.Store.FireAll(b.ctx, job{"x": nil}, job{"x": {"", "once"}})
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

const jobEvent = "job"

// job has the unique keys of a delivery for each target.
type job map[string][]string

// setupUnique opens the store with a receiver of jobs.
func (b *testBundle) setupUnique() {
	b.Helper()
	waybill.Declare[job](b.reg, jobEvent)
	waybill.OnEach(b.reg, "job", func(_ context.Context, event job) (targets []waybill.Target, err error) {
		for _, name := range []string{"x", "y", "z"} {
			if keys, ok := event[name]; ok {
				targets = append(targets, waybill.Target{Name: name, UniqueKeys: keys})
			}
		}
		return targets, nil
	}, func(context.Context, job, string) error { return nil }, waybill.Options{Lease: runLease})
	b.setup()
}

// wantUsed fails the test unless firing returns the key and the id of the event that has it.
func (b *testBundle) wantUsed(st store.Store, key string, holder int64, events ...any) {
	b.Helper()
	ids, err := st.FireAll(b.ctx, events...)
	var duplicate *waybill.DuplicateError
	if !errors.As(err, &duplicate) {
		b.Fatalf("got error %v, want a DuplicateError", err)
	}
	equal(b, "key that is in use", duplicate.Key, key)
	equal(b, "ids", ids, []int64{holder})
}
