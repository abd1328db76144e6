// This program fills PostgreSQL and SQLite with the code of commit e0858d5. record.sh runs it.
package main

import (
	"context"
	"database/sql"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

const century = 100 * 365 * 24 * time.Hour

var ctx = context.Background()

type order struct{ ID int }

type outbox interface {
	waybill.Store
	FireAlone(ctx context.Context, events ...any) ([]int64, error)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	cancel := waybill.CancelRequest{Events: []int64{1}, Receiver: "cancelled"}
	pool := must(pgxpool.New(ctx, os.Args[1]))
	must(must(postgres.NewMigrator(pool, "")).Up(ctx))
	server := must(postgres.Open(ctx, pool, registry()))
	fill(server)
	must(server.Cancel(ctx, pool, cancel))

	file := must(sqlite.New(sqlite.Config{Path: os.Args[2], Registry: registry()}))
	defer file.Close()
	must(file.Migrator().Up(ctx))
	fill(file)
	must(0, file.InTx(ctx, func(tx *sql.Tx) error { must(file.Cancel(ctx, tx, cancel)); return nil }))
}

// registry has one receiver for each state of a delivery.
func registry() *waybill.Registry {
	reg := waybill.NewRegistry()
	waybill.Declare[order](reg, "order", waybill.EventOptions{Version: 2, Retention: waybill.Retention{Keep: time.Hour}})
	run := func(context.Context, order) error { return nil }
	for _, key := range []string{"pending", "queued", "running", "released", "delayed", "retrying", "backoff", "deferred", "succeeded", "failed", "orphaned", "cancelled"} {
		waybill.On(reg, key, run, waybill.Options{MaxAttempts: 7})
	}
	waybill.On(reg, "paused", run, waybill.Options{Lane: "mail"})
	waybill.On(reg, "scheduled", run, waybill.Options{Due: waybill.DueOf(func(context.Context, order) (time.Time, error) {
		return time.Now().Add(century), nil
	})})
	waybill.On(reg, "targets", run, waybill.Options{Targets: waybill.TargetsOf(func(context.Context, order) ([]string, error) {
		return []string{"Müller", "o'neil"}, nil
	})})
	return reg
}

func fill(st outbox) {
	must(st.FireAlone(ctx, waybill.Envelope{
		Event: order{1}, DedupeKey: "order-1", CorrelationID: "checkout", OccurredAt: time.Unix(1e9, 123456000), Headers: map[string]string{"tenant": "ü"},
	}))
	must(st.FireAlone(waybill.Suppress(ctx, "import"), order{2}))
	claim := func(key string) waybill.Message {
		return must(st.Claim(ctx, waybill.ClaimRequest{By: "relay", Receivers: []string{key}, Limit: 1, Lease: century}))[0].Message
	}
	take := func(key string) *waybill.Delivery {
		return must(st.Take(ctx, waybill.TakeRequest{By: "worker", Messages: []waybill.Message{claim(key)}, Leases: st.Registry().Leases()}))[0]
	}
	end := func(key string, outcome waybill.Outcome) {
		d := take(key)
		must(st.Ack(ctx, []waybill.Ack{{Message: waybill.Message{DeliveryID: d.ID, Claim: d.Claim}, Outcome: outcome}}))
	}
	claim("queued")
	must(st.FireAlone(waybill.WithDelivery(ctx, take("running")), waybill.RawEvent{Name: "note", Payload: []byte(`{ "b":1.50, "a":"\u0000 é" }`)}))
	must(st.GiveBack(ctx, []waybill.GiveBack{{Message: claim("released")}, {Message: claim("delayed"), Delay: century}}))
	end("retrying", waybill.Outcome{Status: waybill.Failed, Attempted: true, Error: "timeout"})
	end("backoff", waybill.Outcome{Status: waybill.Failed, Attempted: true, Error: "503", Wait: century})
	end("deferred", waybill.Outcome{Status: waybill.Failed, Deferred: true, Error: "429"})
	end("failed", waybill.Outcome{Status: waybill.Failed, Attempted: true, Error: "timeout"})
	end("failed", waybill.Outcome{Status: waybill.Dead, Attempted: true, Error: "no such customer"})
	end("succeeded", waybill.Outcome{Status: waybill.Succeeded, Attempted: true})
	must(st.Ack(ctx, []waybill.Ack{{Message: claim("orphaned"), Outcome: waybill.OrphanedOutcome("orphaned")}}))
	must(st.PauseLane(ctx, waybill.PauseRequest{Lane: "mail", By: "operator", Reason: "maintenance"}))
	must(st.PauseLane(ctx, waybill.PauseRequest{Lane: "reports", By: "operator", Reason: "audit", For: century}))
}
