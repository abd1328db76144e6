package main

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
)

func init() { additions = append(additions, fillKeys, fillSharedRate) }

// recordedAt is the time of the store, so that tests can continue a few minutes later.
var recordedAt = time.Date(2027, 1, 4, 6, 0, 0, 0, time.UTC)

func setClock(st store.Store, after time.Duration) {
	st.(interface{ SetClockOffset(time.Duration) }).SetClockOffset(time.Until(recordedAt.Add(after)))
}

// fillKeys leaves a key that has fired for 06:00, one that has failed to, and one that was changed before it could.
func fillKeys(open opener) {
	reg := waybill.NewRegistry()
	waybill.EveryKey(reg, "scan", func(key string, _ time.Time) (waybill.Event, error) {
		if key == "failing" {
			return waybill.Event{}, context.Canceled
		}
		return waybill.Event{Name: "scan.due", Payload: []byte(`{}`)}, nil
	})
	st := open(reg)
	set := func(key, spec string, after time.Duration) {
		must(0, st.Transaction(ctx, "", func(ctx context.Context, tx any, _ store.Store) error {
			change := schedule.KeyChange{Schedule: "scan", Key: key, Spec: spec, Now: recordedAt.Add(after)}
			return schedule.SetKey(ctx, st, port.TxOf(tx), change)
		}))
	}
	set("Müller", "CRON_TZ=Europe/Berlin 0 7 * * *", -time.Hour)
	set("failing", "0 6 * * *", -time.Hour)
	_ = schedule.FireKeysAt(ctx, st, slog.New(slog.DiscardHandler), recordedAt) // the row keeps the error
	set("changed", "0 6 * * *", -time.Hour)
	set("changed", "0 9 * * *", time.Second)
}

// fillSharedRate lets one receiver use up a rate of one run an hour, and the other one reserve the next run.
func fillSharedRate(open opener) {
	reg := waybill.NewRegistry()
	flow := &waybill.Flow{SharedRate: "crm", Limit: waybill.Limit{Rate: 1, Per: time.Hour}}
	members := []string{"crm.import", "crm.update"}
	for _, key := range members {
		reg.Add(waybill.Receiver{
			Key: key, Event: "contact", Options: waybill.Options{Flow: flow},
			Run: func(context.Context, *waybill.Delivery) error { return nil },
		})
	}
	st := open(reg)
	setClock(st, 0)
	must(st.FireAll(ctx, waybill.Event{Name: "contact", Payload: []byte(`{}`)}))
	for _, key := range slices.Repeat(members, 3) { // a relay's first claims may only declare its rules
		time.Sleep(100 * time.Millisecond)
		request := store.ClaimRequest{Relay: "relay", Receivers: []string{key}, Limit: 1, Slots: 10, Lease: time.Minute}
		for _, row := range must(st.Claim(ctx, request)) {
			run := must(st.Take(ctx, "worker", []waybill.Message{row.Message}))[0]
			must(st.Ack(ctx, []store.Ack{{Message: run.Claim(), Status: waybill.Succeeded}}))
		}
	}
}
