package main

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/schedule"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func init() { additions = append(additions, fillFlows, fillOrderedTasks) }

// recordedAt is the time of the store in fillFlows, so that tests can continue a minute or an hour later.
var recordedAt = time.Date(2027, 1, 4, 6, 0, 0, 0, time.UTC)

type entry struct {
	Key string
	N   int
}

// flows has one event for each receiver, with the same name. flows_test.go declares the same.
func flows() *waybill.Registry {
	reg := waybill.NewRegistry()
	key := waybill.KeyOf(func(e entry) string { return e.Key })
	for name, flow := range map[string]*waybill.Flow{
		"ledger": {Key: key, Ordered: true},
		"mail":   {Key: key, PerKey: waybill.Limit{Rate: 1, Per: time.Hour}},
		"export": nil,
	} {
		run := func(context.Context, *waybill.Delivery) error { return nil }
		reg.Add(waybill.Receiver{Key: name, Event: name, Run: run, Options: waybill.Options{Flow: flow, Lease: time.Minute}})
	}
	for name, spec := range map[string]string{
		"hourly": "@hourly", "interval": "@every 120m", "berlin": "CRON_TZ=Europe/Berlin 0 7,8 */2 * 1",
	} {
		waybill.Every(reg, name, spec, func(time.Time) waybill.Event {
			return waybill.Event{Name: "tick", Payload: []byte("{}")}
		})
	}
	return reg
}

func fillFlows(open opener) {
	st := open(flows())
	st.(interface{ SetClockOffset(time.Duration) }).SetClockOffset(time.Until(recordedAt))
	fire := func(receiver, key string, count int) {
		for n := 1; n <= count; n++ {
			must(st.FireAll(ctx, waybill.Event{Name: receiver, Payload: fmt.Appendf(nil, `{"Key":%q,"N":%d}`, key, n)}))
		}
	}
	claim := func(receiver string, want int) (messages []waybill.Message) {
		request := store.ClaimRequest{Relay: "relay", Receivers: []string{receiver}, Limit: 10, Slots: 10, Lease: time.Minute}
		for range 5 { // as a relay does, because a claim can only sort rows into their keys
			for _, row := range must(st.Claim(ctx, request)) {
				messages = append(messages, row.Message)
			}
			time.Sleep(50 * time.Millisecond)
		}
		if len(messages) != want {
			panic(fmt.Sprintf("claimed %d rows of %s, want %d", len(messages), receiver, want))
		}
		return messages
	}
	runOne := func(receiver string, ack store.Ack) {
		ack.Message = must(st.Take(ctx, "worker", claim(receiver, 1)))[0].Claim()
		must(st.Ack(ctx, []store.Ack{ack}))
	}
	succeeded := store.Ack{Status: waybill.Succeeded}

	// Each key of the ordered receiver is named after the state of its first owed delivery.
	fire("ledger", "blocked", 4)
	runOne("ledger", succeeded)
	runOne("ledger", store.Ack{Status: waybill.Failed, Error: "no such account"})
	fire("ledger", "backoff", 3)
	runOne("ledger", store.Ack{Status: waybill.Pending, Error: "503", Wait: time.Hour})
	fire("ledger", "running", 3)
	must(st.Take(ctx, "worker", claim("ledger", 1)))
	fire("ledger", "queued", 3)
	claim("ledger", 1)
	fire("ledger", "unseen", 3) // by any claim

	// A key has spent its declared rate, and a receiver the rate of an operator. The key vip has a higher one.
	setRate := func(receiver, target string, rate float64) {
		request := ops.LimitRequest{Receiver: receiver, Target: target, LimitValues: ops.LimitValues{Rate: &rate}}
		must(ops.SetLimit(ctx, st, request, ops.Action{By: "ann"}))
	}
	fire("mail", "acme", 3)
	runOne("mail", succeeded)
	claim("mail", 0)
	setRate("mail", "vip", 100)
	for range 3 { // with one number, because they have no order
		fire("mail", "vip", 1)
	}
	fire("export", "all", 3)
	setRate("export", "", 1.0/3600)
	runOne("export", succeeded)
	claim("export", 0)

	// All schedules have started, and have then fired for 06:00.
	must(0, schedule.FireAt(ctx, st, slog.Default(), recordedAt.Add(-time.Minute)))
	must(0, schedule.FireAt(ctx, st, slog.Default(), recordedAt))
}

func fillOrderedTasks(open opener) {
	config := hibiken.Config{Queues: map[string]int{"users": 1}}
	options := asynq.OutboxOptions{Flows: &asynq.Flows{"users": {Ordered: true}}}
	tasks := must(asynq.NewOutbox(open(waybill.NewRegistry()), redis(), config, options))
	for _, step := range []string{"create", "update", "delete"} {
		must(tasks.EnqueueNow(ctx, hibiken.NewTask("user:"+step, nil), hibiken.Queue("users"), asynq.Key("ada")))
	}
}
