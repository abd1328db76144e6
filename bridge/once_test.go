package bridge_test

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/worker"
)

// A worker keeps two of its slots for idle receivers, but no relay will be there when it asks for the last two jobs.
func TestOnceLeavesAJobForEachSlotOfALocalWorker(t *testing.T) {
	t.Parallel()
	for name, receivers := range map[string]string{"one busy receiver": "aaaaaaaaaa", "three": "abcabcabca"} {
		bubble.Run(t, name, func(t *testing.T) {
			var ran atomic.Int64
			reg := waybill.NewRegistry("shop")
			for _, name := range []string{"a", "b", "c"} {
				reg.Add(waybill.Receiver{Key: name, Event: name, Run: func(context.Context, *waybill.Delivery) error {
					time.Sleep(time.Second / 2)
					ran.Add(1)
					return nil
				}})
			}
			st, queue, log := stores.SQLite(t).Open(reg), local.New(), slog.New(slog.DiscardHandler)
			for _, name := range receivers {
				if _, err := st.FireAll(t.Context(), waybill.Event{Name: string(name), Payload: []byte("{}")}); err != nil {
					t.Fatal(err)
				}
			}
			w, err := worker.New(worker.Config{Store: st, Backend: queue, Slots: 10, Logger: log})
			if err != nil {
				t.Fatal(err)
			}
			var running sync.WaitGroup
			t.Cleanup(running.Wait)
			running.Go(func() { _ = w.Run(t.Context()) })
			time.Sleep(time.Second)

			r, err := relay.New(relay.Config{Store: st, Backend: queue, Logger: log})
			if err != nil {
				t.Fatal(err)
			}
			moved, err := r.Once(t.Context(), 0)
			time.Sleep(5 * time.Second)
			if moved != 10 || err != nil || ran.Load() != 10 {
				t.Errorf("Once has moved %d of 10 jobs with the error %v, and %d have run", moved, err, ran.Load())
			}
		})
	}
}
