package main

import (
	"context"
	"log/slog"
	"time"

	"github.com/waybill-go/waybill"
	outcome "github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/feature/calls"
	"github.com/waybill-go/waybill/internal/feature/sample"
	"github.com/waybill-go/waybill/store"
)

func init() { additions = append(additions, fillOutcomes, fillCalls) }

// recordedAt is the time of the store, so that tests can continue a few minutes later.
var recordedAt = time.Date(2027, 1, 4, 6, 0, 0, 0, time.UTC)

func setClock(st store.Store, after time.Duration) {
	st.(interface{ SetClockOffset(time.Duration) }).SetClockOffset(time.Until(recordedAt.Add(after)))
}

func fireTimes(st store.Store, name string, count int) {
	for range count {
		must(st.FireAll(ctx, waybill.Event{Name: name, Payload: []byte(`{"ID":1}`)}))
	}
}

// takeNext claims several times, as a relay does, because a claim may only sort rows into their keys.
func takeNext(st store.Store, receiver string) *waybill.Delivery {
	request := store.ClaimRequest{Relay: "relay", Receivers: []string{receiver}, Limit: 1, Slots: 10, Lease: time.Minute}
	for range 40 {
		if rows := must(st.Claim(ctx, request)); len(rows) > 0 {
			return must(st.Take(ctx, "worker", []waybill.Message{rows[0].Message}))[0]
		}
		time.Sleep(50 * time.Millisecond)
	}
	panic("found no delivery of " + receiver)
}

// fillOutcomes leaves a snoozed, an unavailable and an expired delivery. It also cancels two deliveries in their runs,
// three between two samples, and one after the last sample.
func fillOutcomes(open opener) {
	reg := waybill.NewRegistry()
	for _, key := range []string{"snoozed", "unavailable", "code"} {
		reg.Add(waybill.Receiver{Key: key, Event: key, Run: func(context.Context, *waybill.Delivery) error { return nil }})
	}
	st := open(reg)
	setClock(st, time.Second)
	end := func(receiver string, ack store.Ack) {
		fireTimes(st, receiver, 1)
		ack.Message = takeNext(st, receiver).Claim()
		must(st.Ack(ctx, []store.Ack{ack}))
	}
	for _, as := range []store.Deferral{store.Snoozed, store.Unavailable} {
		end(string(as), store.Ack{Status: waybill.Pending, Deferred: true, DeferredAs: as, Wait: time.Hour, Error: "not now"})
	}
	end("code", outcome.Expiry(waybill.Message{}, time.Minute))
	for range 2 {
		end("code", store.Ack{Status: waybill.Cancelled, Error: "signed in"})
	}
	must(0, st.AddTally(ctx, []store.Tally{{Receiver: "code", ExpiredDeliveries: 1, Cancelled: 2}}))

	for minute, count := range []int{3, 1} {
		setClock(st, time.Duration(minute)*time.Minute+30*time.Second)
		sample.New(st, slog.Default()).Once(ctx)
		fireTimes(st, "code", count)
		_, _, err := st.Cancel(ctx, store.Filter{Receiver: "code"})
		must(0, err)
	}
}

// fillCalls leaves four events of an OnMany receiver. Their first call has failed, and a call with two of them is running.
func fillCalls(open opener) {
	type document struct{ ID int }
	reg := waybill.NewRegistry()
	waybill.Declare[document](reg, "document")
	waybill.OnMany(reg, "index", func(context.Context, []document) error { return nil })
	st := open(reg)
	setClock(st, time.Second)
	fireTimes(st, "document", 4)
	start := func() calls.Call { return must(calls.Gather(ctx, st, reg.Receiver("index"), takeNext(st, "index"))) }

	call := start()
	ids := []int64{call.Leader.DeliveryID}
	for _, d := range call.Followers {
		ids = append(ids, d.ID)
	}
	ack := store.Ack{Message: call.Leader, Status: waybill.Pending, Deferred: true, Error: "413"}
	must(call.End(ctx, st, calls.Ending{Outcomes: calls.Outcomes{ids[0]: ack}, Limited: ids, Limit: 2}))
	if len(ids) != 4 || len(start().Followers) != 1 {
		panic("the calls don't have four and two events")
	}
}
