package asynq_test

import (
	"context"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice"
	"github.com/waybill-go/waybill/internal/advice/traffic"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/ops"
)

func TestThePlannerReplaysTasks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		b.mux.HandleFunc("report", func(context.Context, *hibiken.Task) error {
			time.Sleep(time.Second)
			return nil
		})
		b.start()
		for range 40 {
			b.enqueue(hibiken.NewTask("report", nil))
		}
		time.Sleep(12 * time.Second)
		lane := b.store.Info().Registry.Receiver(b.await(40)[0].Receiver).Lane
		measured, err := ops.Measure(t.Context(), b.store, nil, lane)
		b.must(err)
		trace, err := traffic.OfLane(t.Context(), b.store, lane, time.Time{})
		b.must(err)
		q := advice.Measured(lane, measured, waybill.NewRegistry())
		q.Wait = 3500 * time.Millisecond
		replay, err := advice.NewReplay(q, trace, 1, q.Workers)
		b.must(err)
		if today := replay.Today; replay.Needed != 10 || today.Slots != 4 || today.Disagrees {
			t.Errorf("%d slots are needed, want 10; today: %+v", replay.Needed, today)
		}
	})
}
