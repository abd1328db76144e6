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

func init() { additions = append(additions, fillDueTimes) }

// fillDueTimes names each key after the state in which its event is recorded.
func fillDueTimes(open opener) {
	run := func(context.Context, *waybill.Delivery) error { return nil }
	key := waybill.KeyOf(func(e struct{ Key string }) string { return e.Key })
	service, other := waybill.NewRegistry(), waybill.NewRegistry()
	service.Add(waybill.Receiver{Key: "subscriber", Event: "entry.*", Run: run, Options: waybill.Options{
		Subscribe: true, Flow: &waybill.Flow{Key: key, Ordered: true},
	}})
	other.Add(waybill.Receiver{Key: "other", Event: "other", Run: run})
	st := open(service)
	relayOnce := func(st store.Store) {
		must(must(relay.New(relay.Config{Store: st, Backend: local.New()})).Once(ctx, 0))
	}
	insert := func(key string) {
		table := "waybill.incoming"
		if _, ok := st.(*sqlite.Store); ok {
			table = "waybill_incoming"
		}
		must(0, st.Transaction(ctx, "*sql.Tx", func(ctx context.Context, tx any, _ store.Store) error {
			const text = `INSERT INTO %s (name, payload, due_at) VALUES ('entry.made', '{"Key":%q,"N":1}', '2040-01-01T00:00:00Z')`
			_, err := tx.(*sql.Tx).ExecContext(ctx, fmt.Sprintf(text, table, key))
			return err
		}))
	}

	relayOnce(st)
	insert("planned")
	relayOnce(st)
	insert("noted")
	relayOnce(open(other))
	insert("incoming")
}
