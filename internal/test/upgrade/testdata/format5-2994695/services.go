package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

func init() { additions = append(additions, fillServices) }

// recordedAt is the time of the store in fillServices.
var recordedAt = time.Date(2027, 1, 4, 6, 0, 0, 0, time.UTC)

type entry struct {
	Key string
	N   int
}

// service has one event for each receiver, with the same name. services_test.go declares the same, but its functions
// do not fail.
func service(runs *atomic.Int32) *waybill.Registry {
	reg := waybill.NewRegistry()
	key := func(_ *waybill.Registry, event *waybill.Event) (string, error) {
		e, err := waybill.Decode[entry](reg, event)
		if err == nil && strings.Contains(e.Key, "failed") && e.N == 1 {
			err = errors.New("no such account")
		}
		return e.Key, err
	}
	targets := func(_ context.Context, event *waybill.Event) ([]waybill.Target, error) {
		_, err := key(reg, event)
		return []waybill.Target{{Name: "a"}, {Name: "b"}}, err
	}
	for _, r := range []waybill.Receiver{
		{Key: "ordered", Options: waybill.Options{Subscribe: true, Flow: &waybill.Flow{Key: key, Ordered: true}}},
		{Key: "targeted", Options: waybill.Options{Subscribe: true}, Targets: targets},
		{Key: "plain", Options: waybill.Options{Subscribe: true}},
		{Key: "bystander"},
		{Key: "time"},
	} {
		r.Event, r.Run = r.Key, func(context.Context, *waybill.Delivery) error { runs.Add(1); return nil }
		reg.Add(r)
	}
	for _, name := range []string{"active", "paused"} {
		waybill.Every(reg, name, "@hourly", func(time.Time) waybill.Event {
			return waybill.Event{Name: "time", Payload: []byte("{}")}
		})
	}
	return reg
}

func fillServices(open opener) {
	var runs atomic.Int32
	st, api := open(service(&runs)), open(waybill.NewRegistry())
	for _, one := range []store.Store{st, api} {
		one.(interface{ SetClockOffset(time.Duration) }).SetClockOffset(time.Until(recordedAt))
	}
	prefix := "waybill."
	if _, ok := st.(*sqlite.Store); ok {
		prefix = "waybill_"
	}
	inTx := func(f func(*sql.Tx) error) {
		must(0, st.Transaction(ctx, "*sql.Tx", func(_ context.Context, tx any, _ store.Store) error { return f(tx.(*sql.Tx)) }))
	}
	await := func(want int, rows string) {
		for n, end := 0, time.Now().Add(2*time.Minute); n != want; time.Sleep(100 * time.Millisecond) {
			inTx(func(tx *sql.Tx) error { return tx.QueryRow("SELECT count(*) FROM " + prefix + rows).Scan(&n) })
			if time.Now().After(end) {
				panic(fmt.Sprintf("%d rows in %s, want %d", n, rows, want))
			}
		}
	}
	payload := func(key string, n int) string { return fmt.Sprintf(`{"Key":%q,"N":%d}`, key, n) }
	fire := func(receiver, key string, numbers ...int) {
		for _, n := range numbers {
			must(api.FireAll(ctx, waybill.Event{Name: receiver, Payload: []byte(payload(key, n))}))
		}
	}
	insert := func(name, key string, numbers ...int) {
		for _, n := range numbers {
			inTx(func(tx *sql.Tx) error {
				_, err := tx.Exec("INSERT INTO "+prefix+"incoming (name, payload) VALUES ($1, $2)", name, payload(key, n))
				return err
			})
		}
	}

	// Each key is named after the state in which its first event is recorded.
	running, stop := context.WithCancel(ctx)
	ended := make(chan error)
	go func() { ended <- bridge.Run(running, st, local.New()) }()
	await(3, "subscription")
	await(2, "schedule")
	await(1, "watch WHERE receiver = 'bystander'")
	ann := ops.Action{By: "ann", Reason: "audit"}
	fire("ordered", "paused", 1)
	await(1, "history WHERE receiver = 'ordered'")
	must(ops.PauseKey(ctx, st, "ordered", "paused", 0, ann))
	must(ops.PauseSchedule(ctx, st, "paused", 0, ann))
	time.Sleep(3 * time.Second) // relays apply a pause within 2 s
	fire("ordered", "paused", 2, 3)
	fire("ordered", "failed", 1)
	fire("ordered", "failed-and-passed", 1, 2)
	fire("targeted", "failed", 1)
	fire("bystander", "missed", 1)
	insert("ordered", "incoming-failed", 1)
	insert("", "incoming-nameless", 1)
	await(2, "history WHERE receiver = 'ordered'")
	await(2, "delivery WHERE receiver = 'ordered'")
	await(3, "delivery WHERE last_error LIKE '%no such account%'")
	await(2, "incoming WHERE error IS NOT NULL")
	await(1, "missed")
	stop()
	must(0, <-ended)
	if runs.Load() != 2 {
		panic(fmt.Sprintf("%d runs, want 2", runs.Load()))
	}

	fire("ordered", "paused", 4)
	fire("ordered", "failed", 2)
	fire("ordered", "unplanned", 1, 2, 3)
	fire("targeted", "unplanned", 1)
	fire("plain", "unplanned", 1)
	fire("bystander", "unchecked", 1)
	insert("ordered", "incoming", 1, 2, 3)
	insert("targeted", "incoming", 1)
}
