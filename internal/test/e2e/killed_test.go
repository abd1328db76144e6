//go:build system || soak

package e2e

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/poll"
)

// The rows of a killed process stay claimed until their leases expire. Then others take them.
func TestKilledProcessLosesNothing(t *testing.T) {
	t.Parallel()
	const orders = 5
	for name, test := range map[string]struct {
		killed, other        string
		queueLease, runLease time.Duration
		// reach fires the orders and returns when the process can be killed.
		reach func(b *testBundle, queue *fault.Proxy)
	}{
		"relay between claim and enqueue": {
			killed: "relay", other: "worker", queueLease: short, runLease: long,
			reach: func(b *testBundle, queue *fault.Proxy) {
				queue.Hold()
				b.fire(orders)
				b.await("a claim", `SELECT FROM waybill.delivery WHERE status = 'claimed'`)
			},
		},
		"relay without an answer of the queue": {
			killed: "relay", other: "worker", queueLease: short, runLease: long,
			reach: func(b *testBundle, queue *fault.Proxy) {
				queue.HoldToClient()
				b.fire(orders)
				b.await("an outcome", `SELECT FROM waybill.history`)
			},
		},
		"worker that runs receivers": {
			killed: "worker", other: "relay", queueLease: long, runLease: short,
			reach: func(b *testBundle, _ *fault.Proxy) {
				b.fire(orders)
				poll.Until(b.T, "all requests", func() bool { deliveries, _ := b.to.counts(); return deliveries == orders })
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t, test.queueLease, test.runLease)
			queue, queueURL := b.through(b.queue)
			killed := b.start("shop", test.killed, "--backend", queueURL)
			b.up(killed)
			b.start("shop", test.other)
			answer := b.to.hold()
			test.reach(b, queue)
			killed.Kill()
			answer()
			b.start("shop", test.killed)
			if _, repeated := b.settles(orders); (test.killed == "relay" && repeated > 0) || (test.killed == "worker" && repeated < orders) {
				t.Errorf("%d requests were repeated for %d orders", repeated, orders)
			}
		})
	}
}
