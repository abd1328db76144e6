package main

import (
	"context"
	"database/sql"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/store"
)

func init() { additions = append(additions, fillNested) }

// fillNested leaves a batch that only waits for a nested one. Neither of them waits for the receiver "audit".
func fillNested(open opener) {
	reg := waybill.NewRegistry()
	for _, r := range [][2]string{{"open", "folder"}, {"copy", "file"}, {"audit", "file"}, {"zip", "copied"}, {"send", "exported"}} {
		reg.Add(waybill.Receiver{Key: r[0], Event: r[1], Run: func(context.Context, *waybill.Delivery) error { return nil }})
	}
	st := open(reg)
	start := func(ctx context.Context, member, then string, options batch.Options) {
		must(0, st.Transaction(ctx, "*sql.Tx", func(ctx context.Context, tx any, in store.Store) error {
			members := must(in.FireAll(ctx, waybill.Event{Name: member, Payload: []byte(`{"ID":1}`)}))
			_, err := batch.Start(ctx, st, waybill.FromSQL(tx.(*sql.Tx)), waybill.Event{Name: then}, members, options)
			return err
		}))
	}

	start(ctx, "folder", "exported", batch.Options{Receivers: batch.Only("open")})
	row := must(st.Claim(ctx, store.ClaimRequest{Relay: "relay", Receivers: []string{"open"}, Limit: 1, Lease: time.Minute}))[0]
	folder := must(st.Take(ctx, "worker", []waybill.Message{row.Message}))[0]
	start(folder.Context(ctx, nil), "file", "copied", batch.Options{Nested: true, Receivers: batch.Only("copy")})
	must(st.Ack(ctx, []store.Ack{{Message: folder.Claim(), Status: waybill.Succeeded}}))
}
