package web

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
)

func TestRemediesIgnoreTheCommand(t *testing.T) {
	t.Parallel()
	for want, problem := range map[string]ops.Problem{
		"Retry pending deliveries now": {Kind: "failing", Receiver: "crm", Fix: "bridge retry --receiver crm --now", RetryNow: true},
		"Retry failed deliveries":     {Kind: "failing", Receiver: "retry --now", Fix: "bridge pause --receiver 'retry --now'"},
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
		for _, kind := range []string{"failing", "paused", "missed", "lease_too_short", "late"} {
			for _, receiver := range []string{"", "new"} {
				for _, button := range remedies(ops.Problem{Kind: kind, Receiver: receiver, Lane: "default", Since: time.Now()}, Operate) {
					page := b.get("oscar", button.Path)
					b.shows(page, 200)
					if kind == "missed" && button.Text != "Dismiss" {
						b.shows(page, 200, "1 missed delivery")
					}
				}
			}
		}
	})
}
