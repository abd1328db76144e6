// This program fills PostgreSQL and SQLite with the code of commit 95ea729, or of a later one. record.sh runs it.
package main

import (
	"context"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

const century = 100 * 365 * 24 * time.Hour

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// opener opens the same store as another program.
type opener func(*waybill.Registry) store.Store

// additions fill in what later formats have. Their files add them.
var additions []func(opener)

// record is replaced by mysql.go.
var record = func() {
	pool := must(pgxpool.New(ctx, os.Args[1]))
	must(postgres.Migrate(ctx, pool))
	fillAll(func(reg *waybill.Registry) store.Store { return must(postgres.Open(ctx, pool, reg)) })
	fillAll(func(reg *waybill.Registry) store.Store { return must(sqlite.Open(ctx, os.Args[2], reg)) })
}

func main() { record() }

func fillAll(open opener) {
	fill(open(registry()))
	for _, add := range additions {
		add(open)
	}
}

// newRegistry is for mysql.go, which also runs with format11/main.go.
func newRegistry() *waybill.Registry { return waybill.NewRegistry() }

// registry has one receiver for each state of a delivery.
func registry() *waybill.Registry {
	reg := waybill.NewRegistry()
	add := func(r waybill.Receiver) {
		r.Event, r.Lease, r.Run = "order", time.Second, func(context.Context, *waybill.Delivery) error { return nil }
		reg.Add(r)
	}
	add(waybill.Receiver{Key: "paused", Options: waybill.Options{Lane: "mail"}})
	add(waybill.Receiver{Key: "scheduled", Options: waybill.Options{Delay: century}})
	add(waybill.Receiver{Key: "targets", Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
		return []waybill.Target{{Name: "Müller", UniqueKeys: []string{"a", "b"}}, {Name: "o'neil"}}, nil
	}})
	for _, key := range []string{"pending", "queued", "running", "released", "delayed", "retrying", "backoff", "deferred", "succeeded", "failed", "cancelled", "withdrawn"} {
		add(waybill.Receiver{Key: key})
	}
	return reg
}

func fill(st store.Store) {
	order := waybill.Event{Name: "order", Version: 2, Payload: []byte(`{"ID":1}`)}
	must(st.FireAll(ctx, waybill.Envelope{
		Event: order, DedupeKey: "order-1", CorrelationID: "checkout", OccurredAt: time.Unix(1e9, 123456000), Headers: map[string]string{"tenant": "ü"},
		Keep: time.Hour,
	}))
	must(st.FireAll(waybill.Suppress(ctx, "import"), order))
	claim := func(key string) []waybill.Message {
		return []waybill.Message{must(st.Claim(ctx, store.ClaimRequest{Relay: "relay", Receivers: []string{key}, Limit: 1, Lease: time.Second}))[0].Message}
	}
	take := func(key string) *waybill.Delivery { return must(st.Take(ctx, "worker", claim(key)))[0] }
	end := func(key string, ack store.Ack) {
		d := take(key)
		ack.Message, ack.Answer = d.Claim(), d.IdempotencyKey()
		must(st.Ack(ctx, []store.Ack{ack}))
	}
	claim("queued")
	must(st.FireAll(take("running").Context(ctx, nil), waybill.Event{Name: "note", Payload: []byte(`{ "b":1.50, "a":"\u0000 é" }`)}))
	must(st.Release(ctx, claim("released"), 0))
	must(st.Release(ctx, claim("delayed"), century))
	end("retrying", store.Ack{Status: waybill.Pending, Error: "timeout"})
	end("backoff", store.Ack{Status: waybill.Pending, Error: "503", Wait: century})
	end("deferred", store.Ack{Status: waybill.Pending, Deferred: true, Error: "429"})
	end("failed", store.Ack{Status: waybill.Pending, Error: "timeout"})
	end("failed", store.Ack{Status: waybill.Failed, Error: "no such customer"})
	end("succeeded", store.Ack{Status: waybill.Succeeded})
	for _, key := range []string{"cancelled", "withdrawn"} { // the highest id is then only in the history
		_, _, err := st.Cancel(ctx, store.Filter{Receiver: key})
		must(0, err)
	}
	must(st.Pause(ctx, store.PauseRequest{Lane: "mail", Receiver: "paused", By: "operator", Reason: "maintenance"}))
	must(st.Pause(ctx, store.PauseRequest{Lane: "reports", By: "operator", Reason: "audit", For: century}))
	must(0, st.AddTally(ctx, []store.Tally{{Receiver: "succeeded", Succeeded: 1}}))
	must(0, st.Heartbeat(ctx, store.Process{ID: "worker", Kind: "worker", Lanes: []string{"default"}, Receivers: []string{"running"}}))
}
