package turns_test

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

// oneAtATime has a receiver that runs one delivery of each key at a time.
func oneAtATime(name string, ordered bool) *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[job](reg, "job")
	f := &waybill.Flow{Key: byLetters, Ordered: ordered, PerKey: waybill.Limit{Concurrency: 1}}
	waybill.On(reg, name, func(context.Context, job) error { return nil }, waybill.Options{Flow: f})
	return reg
}

func (b *testBundle) deferKey(name string) {
	b.Helper()
	b.end(name, store.Ack{Status: waybill.Pending, Deferred: true, Wait: 10 * time.Second, Postpone: 10 * time.Second})
	b.claims("")
	b.db.Advance(11 * time.Second)
}

func TestDeferredTaskWaitsOnlyForOlderTasks(t *testing.T) {
	queue := stored.AsynqOutbox("default")
	onEachStore(t, oneAtATime(queue, false), func(b *testBundle) {
		b.receiver = queue
		b.fire("a1 a2 a3")
		b.claims("a1")
		b.deferKey("a1")
		b.fire("a4")
		b.claims("a2")
		b.deferKey("a2")
		b.claims("a3")
		b.succeed("a3")
		b.db.Advance(3 * time.Second)
		for _, name := range []string{"a1", "a4"} { // a4 was waiting when a2 ran
			b.claims(name)
			b.succeed(name)
		}
		b.db.Advance(3 * time.Second)
		b.claims("a2")

		b.fire("a5")
		b.end("a2", store.Ack{Status: waybill.Pending, Error: "an ordinary error", Counts: true})
		b.claims("a2")
	})
}

func TestDeferredDeliveryKeepsItsPlace(t *testing.T) {
	for name, ordered := range map[string]bool{receiver: false, stored.AsynqOutbox("default"): true} {
		t.Run(name, func(t *testing.T) {
			onEachStore(t, oneAtATime(name, ordered), func(b *testBundle) {
				b.receiver = name
				b.fire("a1 a2")
				b.claims("a1")
				b.deferKey("a1")
				b.claims("a1")
			})
		})
	}
}
