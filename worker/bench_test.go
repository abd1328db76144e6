package worker_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// fastStore takes and records everything. Each call lasts as long as a commit.
type fastStore struct {
	store.Store // for everything else
	commit      time.Duration
	takes, acks atomic.Int64
}

func (s *fastStore) Take(_ context.Context, request waybill.TakeRequest) ([]*waybill.Delivery, error) {
	s.takes.Add(1)
	time.Sleep(s.commit)
	event, now := &waybill.Event{Name: "parcel.sent"}, time.Now()
	taken := make([]*waybill.Delivery, len(request.Messages))
	for i, message := range request.Messages {
		taken[i] = &waybill.Delivery{
			ID: message.DeliveryID, Receiver: "a", Event: event, Attempt: 1, MaxAttempts: 5, ClaimedBy: request.Worker, ClaimedAt: now, Lease: time.Minute,
		}
	}
	return taken, nil
}

func (s *fastStore) Ack(_ context.Context, acks []store.Ack) ([]store.AckResult, error) {
	s.acks.Add(1)
	time.Sleep(s.commit)
	results := make([]store.AckResult, len(acks))
	for i := range results {
		results[i] = store.Recorded
	}
	return results, nil
}

// BenchmarkWorker measures the worker alone: receivers do nothing.
func BenchmarkWorker(b *testing.B) {
	for _, commit := range []time.Duration{0, time.Millisecond} {
		for _, slots := range []int{16, 64} {
			b.Run(fmt.Sprintf("commit=%s/slots=%d", commit, slots), func(b *testing.B) {
				reg := waybill.NewRegistry("shop")
				reg.Add(waybill.Receiver{Key: "a", Event: "*", Run: succeed})
				st, q := &fastStore{Store: memstore.New(b, reg), commit: commit}, newQueue()
				ctx, cancel := context.WithCancel(b.Context())
				var acked atomic.Int64
				w, err := worker.New(worker.Config{
					Store: st, Backend: q, Slots: slots, Logger: slog.New(slog.DiscardHandler),
					Hooks: worker.Hooks{Acked: func(*waybill.Delivery, store.Ack) {
						if acked.Add(1) == int64(b.N) {
							cancel()
						}
					}},
				})
				if err != nil {
					b.Fatal(err)
				}
				go func() {
					for id := range int64(b.N) {
						q.messages <- waybill.Message{DeliveryID: id + 1, ClaimedBy: "relay", ClaimedAt: noon}
					}
				}()
				b.ResetTimer()
				if err := w.Run(ctx); err != nil {
					b.Fatal(err)
				}
				b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "deliveries/s")
				b.ReportMetric(float64(b.N)/float64(st.takes.Load()), "rows/take")
				b.ReportMetric(float64(b.N)/float64(st.acks.Load()), "rows/ack")
			})
		}
	}
}

var noon = time.Date(2026, 3, 14, 12, 0, 0, 0, time.UTC)
