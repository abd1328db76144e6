//go:build system || soak

package cli

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/services"
)

func TestPatternOfEvents(t *testing.T) {
	t.Parallel()
	for _, url := range []string{"", services.Postgres(t)} {
		b := setup(t, "receivers: [{key: crm, event: order.*, exec: ['true']}]")
		if b.backend = "local:"; url != "" {
			b.store = url
			b.succeeds("migrate")
		}
		for _, name := range []string{"order.placed", "order.item_added", "orders.placed"} {
			if got := b.succeeds("fire", name, "--payload", "1"); (got.err == "") != strings.HasPrefix(name, "order.") {
				t.Errorf("fire %s: %+v", name, got)
			}
		}
		if got := b.succeeds("relay", "--once").out; got != "succeeded: 2\n" {
			t.Errorf("after fire: %s", got)
		}
		b.receivers = b.file("later.yaml", "receivers: [{key: later, event: '*_*', exec: ['true']}]")
		b.succeeds("replay", "--receiver", "later", "--since", "1h")
		if got := b.succeeds("relay", "--once").out; got != "succeeded: 1\n" {
			t.Errorf("after replay: %s", got)
		}
	}
}
