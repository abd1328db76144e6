package cli

import (
	"strings"
	"sync"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

// changing has one receiver that changes from release to release.
type changing struct {
	*testBundle
	url  string
	mu   sync.Mutex
	keys []string // the idempotency keys that its destination got
}

func (b *changing) fire() { b.succeeds("fire", "order.placed", "--payload", "{}") }

func (b *changing) prints(want string, args ...string) {
	b.t.Helper()
	if got := b.succeeds(args...); !strings.Contains(got.out, want) {
		b.t.Errorf("%v prints %q, want %q in it", args, got.out, want)
	}
}

func TestMinutesThatCanBeMonths(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		for text, want := range map[string]bool{"6m": true, "6 m": true, "6min": false, "1h6m": false} {
			for _, args := range [][]string{{"relay", "--once", "--all-lanes", "--keep", text}, {"prune", "--older-than", text}} {
				if want {
					b.fails(2, []string{"180d"}, args...)
				} else {
					b.succeeds(args...)
				}
			}
		}
	})
}

// namedReceiver is for tests of the prune, which keeps a new name's events for a day if only a receiver for * gets them.
var namedReceiver = strings.Replace(oneReceiver, "'*'", "order.placed", 1)

func TestPruneUsesTheKeepOfRelays(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := &changing{testBundle: setup(t, namedReceiver)}
		b.fire()
		b.succeeds("cancel", "--all")
		for keep, want := range map[string]string{"1us": "pruned: 1", "90d": "pruned: 0"} {
			t.Setenv("WAYBILL_KEEP", keep)
			b.prints(want, "prune", "--dry-run")
			b.prints("pruned: 0", "prune", "--dry-run", "--older-than", "1h")
			b.prints("pruned: 1", "prune", "--dry-run", "--older-than", "1us")
		}
		b.fails(1, []string{"kept forever", "--older-than"}, "prune", "--keep", "forever")
	})
}

func TestRetentionChangesTheTimeOfARetiredService(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := &changing{testBundle: setup(t, namedReceiver)}
		b.prints("no service has recorded", "retention")
		b.fails(1, []string{`"shop" hasn't recorded`}, "prune", "--service", "shop", "--older-than", "1us")
		b.fire()
		b.succeeds("cancel", "--all")
		b.succeeds("relay", "--once", "--all-lanes", "--keep", "forever")
		b.prints("shop: forever", "retention")
		b.fails(1, []string{"shop: forever"}, "prune")
		b.fails(1, []string{`"shpo" hasn't recorded`}, "retention", "shpo", "1d")
		b.fails(2, []string{"My Shop"}, "retention", "My Shop", "forever")
		b.fails(2, []string{"180d"}, "retention", "shop", "6m")
		b.prints("shop: 1µs", "retention", "shop", "1us")
		b.prints("pruned: 1", "prune")
		if got := b.succeeds("relay", "--once", "--all-lanes", "--keep", "90d").err; !strings.Contains(got, "bridge retention shop 90d") {
			t.Errorf("a longer time that isn't recorded has no warning: %s", got)
		}
	})
}

func TestRetentionListsAndEndsAnEventsOwnTime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := &changing{testBundle: setup(t, oneReceiver+"events:\n  invoice.issued: {keep: 400d}\n  code.sent: {delete: settled}\n")}
		b.succeeds("relay", "--once", "--all-lanes")
		b.prints("shop, event code.sent: delete when settled\nshop, event invoice.issued: keep 400d", "retention")
		b.fails(2, []string{"name a service"}, "retention", "--event", "invoice.issued")
		b.fails(2, []string{`only takes "default"`}, "retention", "shop", "7d", "--event", "invoice.issued")
		b.fails(1, []string{"hasn't recorded a retention"}, "retention", "shop", "default", "--event", "invoice")
		if got := b.succeeds("retention", "shop", "default", "--event", "invoice.issued").out; strings.Contains(got, "invoice") {
			t.Errorf("the record is still there:\n%s", got)
		}
	})
}
