package worker_test

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// brokenError calls a function in each of its methods.
type brokenError func(method string)

func (e brokenError) Error() string                { e("Error"); return "broken" }
func (e brokenError) Unwrap() error                { e("Unwrap"); return nil }
func (e brokenError) Is(error) bool                { e("Is"); return false }
func (e brokenError) As(any) bool                  { e("As"); return false }
func (e brokenError) Retry() (time.Duration, bool) { e("Retry"); return time.Hour, false }

func panicUnprintably(string) { panic(brokenError(panicUnprintably)) }

var crashes = map[string]func(){
	"panic": func() { panic("broken") }, "Goexit": runtime.Goexit, "unprintable panic": func() { panicUnprintably("") },
}

func TestBrokenErrorIsAFailedAttempt(t *testing.T) {
	t.Parallel()
	cases := map[string]error{"wrapped nil pointer": fmt.Errorf("save: %w", (*os.PathError)(nil))}
	for name, crash := range crashes {
		for _, method := range []string{"Error", "Unwrap", "Is", "As", "Retry"} {
			cases[name+" in "+method] = brokenError(func(called string) {
				if called == method {
					crash()
				}
			})
		}
	}
	for name, err := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := setup(t,
					receiver("returns", func(context.Context, *waybill.Delivery) error { return err }),
					receiver("panics", func(context.Context, *waybill.Delivery) error { panic(err) }),
					receiver("times out", func(ctx context.Context, _ *waybill.Delivery) error { <-ctx.Done(); return err }),
					transactional("in a transaction", func(context.Context, *memstore.Tx) error { return err }))
				b.start()
				messages := b.claim(1)
				b.deliver(t.Context(), messages...)
				b.stop()
				for _, message := range messages {
					b.wantDelivery(message.DeliveryID, waybill.Pending, 1)
				}
			})
		})
	}
}

func TestBrokenHooksChangeNoOutcome(t *testing.T) {
	t.Parallel()
	for name, crash := range crashes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var b *testBundle
				var runs atomic.Int64
				again := make(chan []waybill.Message, 1)
				b = setup(t, receiver("a", func(context.Context, *waybill.Delivery) error {
					if time.Sleep(30 * time.Second); runs.Add(1) == 1 {
						again <- b.reclaim()
					}
					return nil
				}, waybill.Options{Lease: time.Minute, Timeout: time.Hour}))
				b.config.Hooks = worker.Hooks{
					Taken:    func(*waybill.Delivery, time.Duration) { crash() },
					Refused:  func(waybill.Taken, time.Duration) { crash() },
					Ran:      func(*waybill.Delivery, time.Duration, error) { crash() },
					Extended: func(*waybill.Delivery, error) { crash() },
					Acked:    func(*waybill.Delivery, store.Ack) { crash() },
					Lost:     func(*waybill.Delivery) { crash() },
				}
				b.start()
				first := b.claim(1)[0]
				b.deliver(t.Context(), first)
				b.deliver(t.Context(), append(<-again, first)...)
				b.stop()
				b.wantDelivery(first.DeliveryID, waybill.Succeeded, 1)
				for hook, calls := range map[string]int{"Taken": 2, "Ran": 2, "Extended": 2, "Refused": 1, "Acked": 1, "Lost": 1} {
					b.log.Want(t, calls, "hook failed", "hook="+hook)
				}
			})
		})
	}
}
