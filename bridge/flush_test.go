package bridge_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// slowOutbox gets rid of its messages after a time, unless it has been stopped by then.
type slowOutbox struct {
	store store.Store
	after time.Duration
}

func (slowOutbox) Check(context.Context) error { return nil }

func (o slowOutbox) Run(ctx context.Context) (err error) {
	if clock.Sleep(ctx, o.after) {
		_, _, err = o.store.Cancel(context.WithoutCancel(ctx), store.Filter{Receiver: stored.RabbitMQOutbox})
	}
	return err
}

func TestAStopWaitsBrieflyForTheLastRabbitMQMessages(t *testing.T) {
	t.Parallel()
	const stopAfter = time.Minute
	for name, c := range map[string]struct {
		needs time.Duration
		left  int
	}{"a slow broker": {time.Second, 0}, "a broker that is down": {time.Hour, 1}} {
		bubble.Run(t, name, func(t *testing.T) {
			reg, db := waybill.NewRegistry("shop"), stores.SQLite(t)
			run := func(context.Context, *waybill.Delivery) error { return nil }
			reg.AddLane("rabbitmq", waybill.LaneOptions{External: true})
			reg.Add(waybill.Receiver{Key: "mail", Event: "placed", Run: run})
			reg.Add(waybill.Receiver{
				Key: stored.RabbitMQOutbox, Event: stored.RabbitMQOutbox, Run: run, Options: waybill.Options{Lane: "rabbitmq"},
			})
			st := db.Open(reg)
			if _, err := st.FireAll(t.Context(), waybill.Event{Name: stored.RabbitMQOutbox, Payload: []byte("{}")}); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), stopAfter)
			defer cancel()
			err := bridge.Run(ctx, st, local.New(), bridge.Options{
				Outboxes: []bridge.Outbox{slowOutbox{st, stopAfter + c.needs}}, Logger: slog.New(slog.DiscardHandler),
			})
			if left := db.Count("delivery"); err != nil || left != c.left {
				t.Errorf("%d messages are left, want %d: %v", left, c.left, err)
			}
		})
	}
}
