package main

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

func init() { additions = append(additions, fillSubscriptions) }

// service has a subscriber, and a receiver that misses events. subscriptions_test.go declares the same.
func service() *waybill.Registry {
	reg := waybill.NewRegistry()
	run := func(context.Context, *waybill.Delivery) error { return nil }
	key := waybill.KeyOf(func(e struct{ Key string }) string { return e.Key })
	reg.Add(waybill.Receiver{Key: "subscriber", Event: "entry.*", Run: run, Options: waybill.Options{
		Subscribe: true, Flow: &waybill.Flow{Key: key, Ordered: true},
	}})
	reg.Add(waybill.Receiver{Key: "bystander", Event: "entry.*", Run: run})
	return reg
}

func fillSubscriptions(open opener) {
	st, api := open(service()), open(waybill.NewRegistry())
	relayOnce := func() { must(must(relay.New(relay.Config{Store: st, Backend: local.New()})).Once(ctx, 0)) }
	fire := func(key string, n int) {
		must(api.FireAll(ctx, waybill.Event{Name: "entry.made", Payload: fmt.Appendf(nil, `{"Key":%q,"N":%d}`, key, n)}))
	}
	insert := func(name, payload string) {
		table := "waybill.incoming"
		if _, ok := st.(*sqlite.Store); ok {
			table = "waybill_incoming"
		}
		must(0, st.Transaction(ctx, "*sql.Tx", func(ctx context.Context, tx any, _ store.Store) error {
			_, err := tx.(*sql.Tx).ExecContext(ctx, "INSERT INTO "+table+" (name, payload) VALUES ($1, $2)", name, payload)
			return err
		}))
	}

	// Each key is named after the state in which its events are recorded.
	relayOnce()
	fire("planned", 1)
	insert("", `{"Key":"failed","N":1}`)
	relayOnce()
	fire("noted", 1)
	fire("noted", 2)
	insert("entry.made", `{"Key":"incoming","N":1}`)
	insert("entry.made", `{"Key":"incoming","N":2}`)
}
