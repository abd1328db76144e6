package web

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/store"
)

func TestProcessesAndListsUseTheNamesOfQueues(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.enqueueTasks()
		b.work()
		time.Sleep(15 * time.Second)
		page := b.get("rita", "")
		b.shows(page, 200, "relay queue bulk", "relay crm")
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

func TestUnmatchedEventsOnlyOfferAReplayThatCanWork(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(2, waybill.Event{Name: "unheard", Payload: []byte("{}")})
		time.Sleep(time.Hour)
		for _, c := range []struct {
			service, event string
			want           bool
		}{{"shop", "other", false}, {"shop", "unheard", true}, {"billing", "unheard", false}} {
			reg := waybill.NewRegistry(c.service)
			reg.Add(waybill.Receiver{Key: "new", Event: c.event, Run: func(context.Context, *waybill.Delivery) error { return nil }})
			b.serve(withRegistry{b.store, reg})
			page := b.get("oscar", "")
			b.shows(page, 200, "2 events named unheard")
			if got := strings.Contains(page.text(), "Replay 2 events"); got != c.want {
				b.t.Errorf("%+v: the page has a button: %t", c, got)
			}
		}
	})
}

type withRegistry struct {
	store.Store
	registry *waybill.Registry
}

func (s withRegistry) Info() store.Info {
	info := s.Store.Info()
	info.Registry = s.registry
	return info
}
