//go:build system || soak

package e2e

import (
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
)

// Busy processes must stop with status 0 while their database or queue refuses connections or
// does not answer. Other processes finish the work.
func TestStopWithoutServers(t *testing.T) {
	t.Parallel()
	const orders = 50
	b := setup(t, short, short)
	b.env = append(b.env, "WAYBILL_DRAIN=1s")
	stopping := map[string]*process.Process{}
	var breaks []func()
	for _, command := range []string{"relay", "worker"} {
		for name, fail := range map[string]func(*fault.Proxy){"refuses": (*fault.Proxy).Cut, "does not answer": (*fault.Proxy).Hold} {
			store, storeURL := b.through(b.url)
			stopping[command+", database "+name] = b.start("bridge", command, "--store", storeURL)
			queue, queueURL := b.through(b.queue)
			stopping[command+", queue "+name] = b.start("bridge", command, "--backend", queueURL)
			breaks = append(breaks, func() { fail(store) }, func() { fail(queue) })
		}
	}
	for _, p := range stopping {
		b.up(p)
	}
	answer := b.to.hold()
	b.fire(orders)
	poll.Until(t, "running receivers", func() bool { deliveries, _ := b.to.counts(); return deliveries > orders/2 })
	for _, fail := range breaks {
		fail()
	}
	began := time.Now()
	for _, p := range stopping {
		p.Signal(syscall.SIGTERM)
	}
	for name, p := range stopping {
		b.ends(p)
		t.Logf("%s: stopped after %s", name, time.Since(began))
	}
	answer()
	b.start("shop", "relay")
	b.start("shop", "worker")
	b.settles(orders)
}
