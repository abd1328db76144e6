//go:build system || soak

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
)

const notDeclared = "receiver is not declared in this worker, row released"

// Two programs with different receivers share a database and a Redis. They must not affect
// each other.
func TestNamespacesAreSeparate(t *testing.T) {
	t.Parallel()
	const events = 50
	b := setup(t, long, long)
	running := map[string]*process.Process{}
	destinations := map[string]*destination{}
	for _, name := range []string{"mail", "billing"} {
		to := newDestination(t)
		flags := []string{"--namespace", name, "--receivers", b.file(fmt.Sprintf("service: %s\nreceivers: [{key: %[1]s, event: '*', http: '%s'}]", name, to.URL))}
		b.run("bridge", append(flags, "migrate")...)
		running[name], destinations[name] = b.start("bridge", append(flags, "run")...), to
		lines := b.file(strings.Repeat(`{"name":"order.placed","payload":{}}`+"\n", events))
		b.run("bridge", append(flags, "fire", "--file", lines)...)
	}
	for name, to := range destinations {
		b.await("all deliveries of "+name, `SELECT FROM `+name+`.history HAVING count(*) = $1`, events)
		if deliveries, repeated := to.counts(); deliveries != events || repeated != 0 {
			t.Errorf("%s got %d deliveries and %d repeated requests, want %d and 0", name, deliveries, repeated, events)
		}
		for _, text := range []string{"refused", notDeclared} {
			if log := running[name].Log(); strings.Contains(log, text) {
				t.Errorf("%s has logged %q:\n%s", name, text, log)
			}
		}
	}
}

// A worker of an older release does not declare the receiver reserve. It must release these
// deliveries.
func TestOldReleaseKeepsNewDeliveries(t *testing.T) {
	t.Parallel()
	const orders = 5
	b := setup(t, long, long)
	old := b.start("worker")
	b.start("shop", "relay")
	b.fire(orders)
	b.await("the deliveries of the older receiver", `SELECT FROM waybill.history HAVING count(*) = $1`, orders)
	poll.Until(t, "a row to be released", func() bool {
		return strings.Contains(old.Log(), notDeclared)
	})
	if n := b.count(`SELECT count(*) FROM waybill.delivery WHERE receiver = 'reserve' AND attempts + starts = 0`); n != orders {
		t.Errorf("%d deliveries are pending without an attempt, want %d", n, orders)
	}
	b.start("shop", "worker")
	b.stop(old)
	b.settlesUndisturbed(orders)
}
