package cli

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestErase(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers:\n- {key: mail, event: order.placed, exec: ['true']}\n")
		for _, name := range []string{"ann", "ben"} {
			b.succeeds("fire", "order.placed", "--payload", `{"customer":{"email":"`+name+`@example.org"}}`)
		}
		const erase = "erase --payload customer.email=ann@example.org"
		b.fails(2, []string{"select events with"}, "erase")
		b.fails(2, []string{"write KEY=VALUE"}, "erase", "--payload", "customer.email=")
		b.fails(1, []string{"no event matches"}, "erase", "--payload", "email=ann@example.org")
		b.fails(1, []string{"1 event is unfinished", "cancel --event 1"}, strings.Fields(erase)...)
		b.succeeds("cancel", "--event", "1")
		b.outputHas(erase+" --dry-run", "would be erased: 1", "event 1")
		b.outputHas(erase+" --reason ticket-381", "erased: 1")
		b.outputHas("erase --event 1", "erased: 0")
		b.outputHas("show event 2 --show-payload", "ben@example.org")
		shown := b.succeeds("show", "event", "1", "--show-payload").out + b.succeeds("show", "--payload", "action=erase").out
		if b.says(shown, "ticket-381", "erased"); strings.Contains(shown, "ann@") {
			t.Errorf("the address is still in\n%s", shown)
		}
	})
}
