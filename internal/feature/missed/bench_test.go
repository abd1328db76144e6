package missed_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/missed"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// BenchmarkCheck compares the time of a pass with that of its 5,000 deliveries, which are fired, claimed, taken and
// acknowledged in batches of 200. Smaller batches need more time, so the share is an upper bound.
//
//	go test -run - -bench . -benchtime 5x ./internal/feature/missed
func BenchmarkCheck(b *testing.B) {
	for _, kind := range stores.Kinds() {
		for _, size := range []struct{ receivers, perEvent int }{{1, 1}, {200, 1}, {200, 200}} {
			b.Run(fmt.Sprintf("%s/receivers=%d/per-event=%d", kind.Name, size.receivers, size.perEvent), func(b *testing.B) {
				names := size.receivers / size.perEvent
				reg := waybill.NewRegistry("shop")
				var keys []string
				for i := range size.receivers {
					keys = append(keys, fmt.Sprint("receiver", i))
					run := func(context.Context, *waybill.Delivery) error { return nil }
					reg.Add(waybill.Receiver{Key: keys[i], Event: fmt.Sprint("event", i%names), Run: run})
				}
				var events []any
				for i := range 200 / size.perEvent {
					events = append(events, waybill.Event{Name: fmt.Sprint("event", i%names), Payload: []byte(`{"id": 7}`)})
				}
				benchmarkCheck(b, kind.New(b, stores.Options{Shared: true}).Open(reg), keys, events)
			})
		}
	}
}

func benchmarkCheck(b *testing.B, st store.Store, receivers []string, events []any) {
	checker := missed.New(st, slog.Default())
	checker.Once(b.Context())
	var delivering, checking time.Duration
	for b.Loop() {
		began := time.Now()
		for range 25 {
			deliver(b, st, receivers, events)
		}
		delivering += time.Since(began)
		began = time.Now()
		checker.Once(b.Context())
		checking += time.Since(began)
	}
	b.ReportMetric(float64(checking.Nanoseconds())/float64(b.N*5000), "ns/delivery")
	b.ReportMetric(100*checking.Seconds()/delivering.Seconds(), "%")
}

func deliver(b *testing.B, st store.Store, receivers []string, events []any) {
	_, err := st.FireAll(b.Context(), events...)
	must(b, err)
	request := store.ClaimRequest{Relay: "relay", Receivers: receivers, Limit: 200, Lease: time.Hour}
	claimed, err := st.Claim(b.Context(), request)
	must(b, err)
	var messages []waybill.Message
	for _, row := range claimed {
		messages = append(messages, row.Message)
	}
	taken, err := st.Take(b.Context(), waybill.TakeRequest{Worker: "worker", Messages: messages})
	must(b, err)
	var acks []store.Ack
	for _, delivery := range taken {
		acks = append(acks, store.Ack{Message: delivery.Claim(), Status: waybill.Succeeded})
	}
	_, err = st.Ack(b.Context(), acks)
	must(b, err)
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
