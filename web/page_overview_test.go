package web

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestRemediesIgnoreTheCommand(t *testing.T) {
	t.Parallel()
	for want, problem := range map[string]ops.Problem{
		"Retry pending deliveries now": {Kind: "failing", Receiver: "crm", Fix: "bridge retry --receiver crm --now", RetryNow: true},
		"Retry failed deliveries":      {Kind: "failing", Receiver: "retry --now", Fix: "bridge pause --receiver 'retry --now'"},
	} {
		if buttons := remedies(problem, Operate); buttons[len(buttons)-1].Text != want {
			t.Errorf("the buttons for %s are %v, want %q", problem.Fix, buttons, want)
		}
	}
}

func TestRemediesLeadToPages(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(2, waybill.Event{Name: "unheard", Payload: []byte("{}")})
		time.Sleep(time.Hour)
		b.fire(1, waybill.Event{Name: "unheard", Payload: []byte("{}")})
		b.store.Info().Registry.Add(waybill.Receiver{Key: "new", Event: "unheard", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		for _, kind := range []string{"failing", "paused", "came_back", "lease_too_short", "late"} {
			for _, receiver := range []string{"", "new"} {
				for _, button := range remedies(ops.Problem{Kind: kind, Receiver: receiver, Lane: "default", Since: time.Now()}, Operate) {
					page := b.get("oscar", button.Path)
					b.shows(page, 200)
					if kind == "came_back" && button.Text != "Dismiss" {
						b.shows(page, 200, "1 missed delivery")
					}
				}
			}
		}
	})
}

func TestAProcessHasOneRow(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.enqueueTasks()
		b.work()
		time.Sleep(15 * time.Second)
		page := b.get("rita", "")
		b.shows(page, 200, "3 relays, 1 worker crm, default, queue bulk")
		b.lacks(page, "asynq-bulk", heartbeat.Digest(b.store.Info().Registry))
		b.lacks(b.get("rita", "deliveries?receiver=waybill.asynq.bulk"), "waybill.asynq")
		if list := b.get("rita", "deliveries?q=queue:bulk"); strings.Contains(list.body, "receiver%3awaybill.asynq") {
			b.t.Error("the tabs of a queue's list search for its internal key")
		}
	})
}

func TestFiguresDoNotContradictEachOther(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		reg := b.store.Info().Registry
		refuse := func(context.Context, *waybill.Delivery) error {
			return waybill.Permanent(errors.New("no such customer"))
		}
		reg.Add(waybill.Receiver{Key: "invoice", Event: "paid", Run: refuse})
		reg.Add(waybill.Receiver{Key: "later", Event: "paid", Run: refuse, Options: waybill.Options{Delay: time.Hour}})
		b.work()
		b.fire(1, waybill.Event{Name: "paid", Payload: []byte("{}")})
		time.Sleep(10 * time.Second)
		b.lacks(b.get("rita", "deliveries?q=status:failed"), "1 of 20")
		failed := b.deliveries(store.Filter{Status: waybill.Failed})[0]
		b.shows(b.get("rita", "delivery/"+path(failed.ID)), 200, "Attempts 1 Waybill stopped before the limit of 20")
		for _, page := range []string{"", "receivers", "receiver?name=later"} {
			b.lacks(b.get("rita", page), " 0 ms", "no attempt left", "oldest delivery")
		}
	})
}
