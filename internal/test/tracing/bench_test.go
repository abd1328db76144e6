package tracing_test

import (
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/tracing"
)

// BenchmarkFire compares a plan with and without the code for traces, while nothing records them:
//
//	go test -run - -bench Fire ./internal/storage/tracing
func BenchmarkFire(b *testing.B) {
	reg := waybill.NewRegistry("shop")
	fired := event("order.placed")
	b.Run("plan", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := reg.Plan(b.Context(), fired); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("traced", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			ctx, span := tracing.Fire(b.Context(), 1)
			if _, err := span.Plan(ctx, reg, fired); err != nil {
				b.Fatal(err)
			}
			span.End(nil)
		}
	})
}

// BenchmarkRun measures what a run costs while nothing records it.
func BenchmarkRun(b *testing.B) {
	for name, headers := range map[string]map[string]string{"untraced": nil, "traced": {"traceparent": parent}} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			fired := event("order.placed")
			fired.Headers = headers
			taken := waybill.Taken{Delivery: &waybill.Delivery{Event: &fired, Receiver: "mail"}}
			for b.Loop() {
				_, end := tracing.Run(b.Context(), "default", taken)
				end(nil)
			}
		})
	}
}
