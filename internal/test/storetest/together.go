package storetest

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

var contextCases = []testCase{
	{"that has ended makes every call fail and changes nothing", func(b *testBundle) {
		b.setup("a")
		d := b.running()
		b.parcels(1)
		ctx, cancel := context.WithCancel(b.ctx)
		cancel()
		st, message := b.Store, []waybill.Message{d.Claim()}
		calls := map[string]func() error{
			"Check":   func() error { return st.Check(ctx) },
			"Now":     func() error { _, err := st.Now(ctx); return err },
			"FireAll": func() error { _, err := st.FireAll(ctx, parcel{}); return err },
			"Lane":    func() error { _, err := Lane(ctx, st, "default"); return err },
			"Claim":   func() error { _, err := st.Claim(ctx, dueRequest(1)); return err },
			"Release": func() error { _, err := st.Release(ctx, store.ReleaseRequest{Claims: message}); return err },
			"Take": func() error {
				_, err := st.Take(ctx, waybill.TakeRequest{Worker: workerID, Messages: message})
				return err
			},
			"Extend":       func() error { _, err := st.Extend(ctx, message[0], hour); return err },
			"Lookup":       func() error { _, err := st.Lookup(ctx, []int64{d.ID}); return err },
			"Ack":          func() error { _, err := st.Ack(ctx, acksOf([]*waybill.Delivery{d}, succeeded)); return err },
			"Heartbeat":    func() error { return st.Heartbeat(ctx, store.Process{ID: workerID, Kind: "worker"}) },
			"Processes":    func() error { _, err := st.Processes(ctx); return err },
			"Pause":        func() error { _, err := st.Pause(ctx, byOperator("default", 0)); return err },
			"Resume":       func() error { _, err := st.Resume(ctx, "default", ""); return err },
			"Pauses":       func() error { _, err := st.Pauses(ctx); return err },
			"Deliveries":   func() error { _, err := st.Deliveries(ctx, store.Filter{}); return err },
			"History":      func() error { _, err := st.History(ctx, store.HistoryFilter{}); return err },
			"Counts":       func() error { _, err := st.Counts(ctx); return err },
			"AddTally":     func() error { return st.AddTally(ctx, []store.Tally{{Receiver: "a", Succeeded: 1}}) },
			"Sample":       func() error { return st.Sample(ctx) },
			"Tallies":      func() error { _, err := st.Tallies(ctx, time.Time{}); return err },
			"TallyHour":    func() error { _, err := st.TallyHour(ctx, time.Time{}); return err },
			"NewestEvents": func() error { _, err := st.NewestEvents(ctx, 1); return err },
			"Database":     func() error { _, err := st.Database(ctx); return err },
			"Matching":     func() error { _, err := st.Matching(ctx, store.CountRequest{Filter: store.Filter{}}); return err },
			"Errors":       func() error { _, err := st.Errors(ctx, time.Time{}, time.Time{}); return err },
			"FindEvents":   func() error { _, err := st.FindEvents(ctx, store.Search{}); return err },
			"Prune":        func() error { _, err := st.Prune(ctx, store.PruneRequest{Keep: keep}); return err },
			"Events":       func() error { _, err := st.Events(ctx, store.EventFilter{}); return err },
			"Retry":        func() error { _, err := st.Retry(ctx, store.Filter{Status: waybill.Pending}); return err },
			"Cancel":       func() error { _, _, err := st.Cancel(ctx, store.Filter{}); return err },
			"Replay":       func() error { _, err := st.Replay(ctx, "a", store.EventFilter{}); return err },
			"Transaction": func() error {
				return st.Transaction(ctx, "", func(context.Context, any, store.Store) error { return nil })
			},
		}
		b.unchanged(func() {
			for name, call := range calls {
				wantErr(b, name, call())
			}
		})
		equal(b, "events, pauses, processes and tallies",
			[4]int{len(b.events()), len(b.pauses()), len(b.processes()), len(b.tallies(time.Time{}))}, [4]int{2, 0, 0, 0})
		b.must(b.Store.Check(b.ctx))
	}},
}

// Relays, workers and operators use the same rows at the same time.
var togetherCases = []testCase{
	{"loses and doubles no delivery", func(b *testBundle) {
		b.setup("a")
		const events, rounds = 150, 25
		var ids []int64
		for _, row := range b.parcels(events) {
			ids = append(ids, row.ID)
		}
		var wg sync.WaitGroup
		repeat := func(step func(*testBundle) error) {
			other := b.second()
			wg.Go(func() {
				for round := 0; round < rounds && !b.Failed(); round++ {
					if err := step(other); err != nil {
						b.Error(err)
					}
				}
			})
		}
		for i := range 2 {
			repeat(func(other *testBundle) error { return work(other, fmt.Sprintf("worker:%d", i)) })
		}
		repeat(func(other *testBundle) error {
			_, err := other.Store.Retry(b.ctx, store.Filter{Status: waybill.Succeeded, Limit: 20})
			return err
		})
		repeat(func(other *testBundle) error {
			_, _, err := other.Store.Cancel(b.ctx, store.Filter{Limit: 5})
			return err
		})
		repeat(func(other *testBundle) error {
			_, err := other.Store.Retry(b.ctx, store.Filter{Status: waybill.Cancelled})
			return err
		})
		repeat(func(other *testBundle) error {
			created, err := other.Store.Replay(b.ctx, "a", store.EventFilter{Limit: 1000})
			if created > 0 {
				b.Errorf("a replay created %d deliveries of events that have one", created)
			}
			return err
		})
		repeat(func(other *testBundle) error { return findAll(other, ids) })
		wg.Wait()
		sameIDs(b, "deliveries", deliveryIDs(b.find(store.Filter{Limit: 1000})), ids)
		equal(b, "events", len(b.events()), events)
	}},
}

// findAll looks every delivery up. A row can move between the tables during the call.
func findAll(b *testBundle, ids []int64) error {
	rows, err := b.Store.Lookup(b.ctx, ids)
	if err == nil && len(rows) != len(ids) {
		err = fmt.Errorf("found %d of %d deliveries", len(rows), len(ids))
	}
	return err
}

// work claims, takes and acknowledges a few rows.
func work(b *testBundle, worker string) error {
	claimed, err := b.Store.Claim(b.ctx, dueRequest(10))
	if err != nil {
		return err
	}
	var taken []*waybill.Delivery
	for len(taken) < len(claimed) { // a take skips a row that another session locks
		yield()
		more, err := b.Store.Take(b.ctx, waybill.TakeRequest{Worker: worker, Messages: messagesOf(claimed)})
		if err != nil {
			return err
		}
		taken = append(taken, more...)
	}
	for left := acksOf(taken, succeeded); len(left) > 0; {
		yield()
		results, err := b.Store.Ack(b.ctx, left)
		if err != nil {
			return err
		}
		var busy []store.Ack
		for i, result := range results {
			switch result {
			case store.Busy:
				busy = append(busy, left[i])
			case store.Lost:
				return fmt.Errorf("the ack of delivery %d was lost", left[i].DeliveryID)
			}
		}
		left = busy
	}
	return nil
}
