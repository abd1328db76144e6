package main

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func init() { additions = append(additions, fillServices) }

type entry struct {
	Key string
	N   int
}

func entryEvent(name, key string, n int) waybill.Event {
	return waybill.Event{Name: name, Payload: fmt.Appendf(nil, `{"Key":%q,"N":%d}`, key, n)}
}

// fillServices leaves three services whose workers have run and stopped, and the events that they have fired since:
//
//   - billing owns an ordered receiver, the receiver "receipt" and a schedule, and has recorded two times of retention.
//     It has been renamed to accounts.
//   - crm declares "receipt" too, so its work for that name is parked. It has used one of billing's dedupe keys.
//   - audit subscribes to the invoices of all services.
func fillServices(open opener) {
	add := func(reg *waybill.Registry, key, event string, options waybill.Options) {
		reg.Add(waybill.Receiver{Key: key, Event: event, Options: options, Run: func(context.Context, *waybill.Delivery) error { return nil }})
	}
	inOrder := &waybill.Flow{Key: waybill.KeyOf(func(e entry) string { return e.Key }), Ordered: true}
	billing, crm, audit := waybill.NewRegistry("billing"), waybill.NewRegistry("crm"), waybill.NewRegistry("audit")
	waybill.Declare[entry](billing, "invoice", waybill.EventOptions{Keep: 3650 * 24 * time.Hour})
	add(billing, "ledger", "invoice", waybill.Options{Flow: inOrder})
	add(billing, "receipt", "paid", waybill.Options{})
	waybill.Every(billing, "closing", "@yearly", func(time.Time) waybill.Event { return entryEvent("paid", "closing", 1) })
	add(crm, "receipt", "paid", waybill.Options{})
	add(audit, "trail", "invoice", waybill.Options{Subscribe: true, Flow: inOrder})

	billingStore, crmStore := open(billing), open(crm)
	runUntilRecorded(billingStore, "ledger", "receipt")
	runUntilRecorded(crmStore, "receipt@crm")
	runUntilRecorded(open(audit), "trail")
	must(0, prune.Change(ctx, billingStore, "billing", 400*24*time.Hour))

	api := open(waybill.NewRegistry("billing")) // it doesn't declare any receiver
	must(api.FireAll(ctx, entryEvent("invoice", "Müller", 1), entryEvent("invoice", "Müller", 2)))
	must(api.FireAll(ctx, waybill.Envelope{Event: entryEvent("paid", "billing", 1), DedupeKey: "paid-1"}))
	must(crmStore.FireAll(ctx, waybill.Envelope{Event: entryEvent("paid", "crm", 1), DedupeKey: "paid-1"}))
	must(ops.HandOver(ctx, api, ops.HandOverRequest{From: "billing", To: "accounts"}, ops.Action{By: "operator", Reason: "renamed"}))
}

// runUntilRecorded runs a service until it has recorded its receivers and schedules, and its relay is known to the prune.
func runUntilRecorded(st store.Store, receivers ...string) {
	running, stop := context.WithCancel(ctx)
	stopped := make(chan error)
	go func() {
		stopped <- bridge.Run(running, st, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)})
	}()
	isRecorded := func() bool {
		records, reg := must(owners.Read(ctx, st.Tables())), st.Info().Registry
		for _, schedule := range reg.Schedules() {
			if _, found := records.Fact(owners.ScheduleKind, schedule.Name); !found {
				return false
			}
		}
		for _, name := range receivers {
			if r := records.Receiver(name); r == nil || r.Adopting {
				return false
			}
		}
		return prune.CheckRecorded(ctx, st, reg.Service()) == nil
	}
	for deadline := time.Now().Add(2 * time.Minute); !isRecorded(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			panic(fmt.Sprint("not recorded after two minutes: ", receivers))
		}
	}
	stop()
	must(0, <-stopped)
}
