package cli

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

// oneMessage is an Inbox that fires one event.
type oneMessage struct{ store store.Store }

func (i oneMessage) Run(ctx context.Context) error {
	_, err := i.store.FireAll(ctx, waybill.Event{Name: "placed", Payload: []byte("{}")})
	return err
}

func TestRunServesItsLanesAndTheProgramsInboxes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var mails, others atomic.Int64
		b := setup(t, "receivers:\n- {key: crm, event: unused, exec: [echo]}")
		b.program = func(reg *waybill.Registry) *app {
			for lane, runs := range map[string]*atomic.Int64{"mail": &mails, waybill.DefaultLane: &others} {
				run := func(context.Context, *waybill.Delivery) error { runs.Add(1); return nil }
				reg.Add(waybill.Receiver{Key: lane, Event: "placed", Run: run, Options: waybill.Options{Lane: lane}})
			}
			a := newApp("shop", reg)
			a.options.Connect = func(st store.Store) ([]bridge.Inbox, []bridge.Outbox, error) {
				return []bridge.Inbox{oneMessage{st}}, nil, nil
			}
			return a
		}
		if got := b.run("run", "--backend", "local:", "--lane", "mial"); got.status != 1 || !strings.Contains(got.err, `no lane "mial"`) {
			t.Errorf("a misspelled lane gives %+v", got)
		}
		_, stop := b.start("run", "--backend", "local:", "--lane", "mail")
		time.Sleep(time.Minute)
		stops(t, "run", stop)
		if mails.Load() != 1 || others.Load() != 0 {
			t.Errorf("%d runs in the chosen lane and %d in the other, want 1 and 0", mails.Load(), others.Load())
		}
	})
}
