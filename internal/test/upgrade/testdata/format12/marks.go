package main

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func init() { additions = append(additions, fillMarks) }

type entry struct {
	Key string
	N   int
}

func entryEvent(name, key string, n int) waybill.Event {
	return waybill.Event{Name: name, Payload: fmt.Appendf(nil, `{"Key":%q,"N":%d}`, key, n)}
}

// fillMarks leaves the service post after two releases, whose workers have stopped:
//
//   - The second release has renamed the ordered receiver track to tracking, and allows audit.* to be unmatched.
//   - The receiver sms was removed while it had a due delivery.
//   - An operator has erased one event.
//   - The API has since fired two events for tracking, and two that are waiting for their first receiver.
func fillMarks(open opener) {
	add := func(reg *waybill.Registry, key, event string, options waybill.Options) {
		reg.Add(waybill.Receiver{Key: key, Event: event, Options: options, Run: func(context.Context, *waybill.Delivery) error { return nil }})
	}
	inOrder := waybill.Options{Flow: &waybill.Flow{Key: waybill.KeyOf(func(e entry) string { return e.Key }), Ordered: true}}
	first, second := waybill.NewRegistry("post"), waybill.NewRegistry("post")
	add(first, "track", "scanned", inOrder)
	add(first, "sms", "arrived", waybill.Options{})
	add(second, "tracking", "scanned", inOrder)
	second.Rename("track", "tracking")
	second.Remove("sms")
	second.AllowUnmatched("audit.*")

	firstStore, secondStore, api := open(first), open(second), open(waybill.NewRegistry("post"))
	erased := must(firstStore.FireAll(ctx, entryEvent("scanned", "erased", 1)))
	runUntilFinished(firstStore, erased)
	must(ops.Erase(ctx, api, ops.EraseRequest{Events: erased}, ops.Action{By: "operator", Reason: "asked for"}))
	runUntilFinished(secondStore, must(firstStore.FireAll(ctx, entryEvent("arrived", "Müller", 1))))

	must(api.FireAll(ctx, entryEvent("scanned", "Müller", 1), entryEvent("scanned", "Müller", 2)))
	must(api.FireAll(ctx, entryEvent("returned", "Müller", 1), entryEvent("returned", "Müller", 2), entryEvent("audit.viewed", "Müller", 1)))
}

func runUntilFinished(st store.Store, events []int64) {
	running, stop := context.WithCancel(ctx)
	stopped := make(chan error)
	go func() {
		stopped <- bridge.Run(running, st, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)})
	}()
	isFinished := func() bool { return must(st.Deliveries(ctx, store.Filter{Events: events}))[0].Status.Settled() }
	for deadline := time.Now().Add(3 * time.Minute); !isFinished(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			panic(fmt.Sprint("not finished after three minutes: event ", events))
		}
	}
	stop()
	must(0, <-stopped)
}
