package relay

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

// The queue has a lasting backlog of plain tasks. The control enqueues the lane's tasks directly.
func TestLaneGetsItsShareBesideAForeignBacklog(t *testing.T) {
	for _, c := range []struct{ backlog, plain, own, relays int }{{250, 9, 1, 1}, {250, 9, 1, 3}, {1000, 6, 4, 1}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			test(t, func(b *testBundle) {
				reg := b.store.Info().Registry
				reg.AddLane("tasks", waybill.LaneOptions{External: true})
				reg.Add(waybill.Receiver{
					Key: "t", Event: "fired.t", Options: waybill.Options{Lane: "tasks"},
					Run: func(context.Context, *waybill.Delivery) error { return nil },
				})
				ran := func(enqueue func(), run func(waybill.Message)) (n int) {
					b.queue.flush()
					b.queue.add(make([]waybill.Message, c.backlog))
					for range 300 {
						b.queue.add(make([]waybill.Message, c.plain))
						for range c.own {
							enqueue()
						}
						for range c.plain + c.own {
							b.sleep(100 * time.Millisecond)
							if b.queue.depth() == 0 {
								continue
							}
							if message, _ := b.queue.next(b.Context()); message.DeliveryID != 0 {
								run(message)
								n++
							}
						}
					}
					return n
				}
				want := ran(func() { b.queue.add([]waybill.Message{{DeliveryID: 1}}) }, func(waybill.Message) {})
				for range c.relays {
					b.run(Config{Backend: measuredQueue{b.queue}, Lane: "tasks"})
				}
				got := ran(func() { b.fire("t", 1) }, func(m waybill.Message) { b.deliver(m, 0) })
				if got < want*98/100 {
					b.Errorf("%d tasks ran, and %d without a relay", got, want)
				}
				b.wantRuns(got)
			})
		})
	}
}
