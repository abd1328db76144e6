package cli

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestRemoveAReceiverAndDismissItsGap(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers:\n- {key: audit, event: 'order.*', exec: ['true']}\n")
		b.succeeds("relay", "--once", "--all-lanes")
		b.succeeds("fire", "order.placed", "--payload", "{}")
		b.fails(2, []string{"name one receiver"}, "remove")
		b.outputHas("remove audit --dry-run", "would be cancelled: 1")
		b.outputHas("remove audit --reason tests", "cancelled: 1", "audit is removed")
		b.succeeds("relay", "--once", "--all-lanes")
		b.outputHas("status", "audit is back", "bridge replay --receiver audit")
		b.fails(2, []string{"name the kind of problem: unmatched,"}, "dismiss", "late")
		b.outputHas("dismiss came_back --dry-run", "would be dismissed: 1")
		b.outputHas("dismiss came_back --receiver audit", "dismissed: 1")
		b.outputHas("dismiss came_back --dry-run", "would be dismissed: 0")
	})
}

func TestDismissUnmatchedRows(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers:\n- {key: mail, event: order.placed, exec: ['true']}\n")
		db := b.openSQLite(waybill.NewRegistry("shop")).DB()
		insert := func() {
			const rows = `INSERT INTO waybill_incoming (name, payload) VALUES ('page.viewed', '{}'), ('order.palced', '{}')`
			if _, err := db.ExecContext(t.Context(), rows); err != nil {
				t.Fatal(err)
			}
			b.succeeds("relay", "--once", "--all-lanes")
		}
		insert()
		b.outputHas("status", "1 event named order.palced", "bridge replay --all-receivers --event-name order.palced")
		b.fails(2, []string{"only for unmatched"}, "dismiss", "removed", "--always")
		b.outputHas("dismiss unmatched --event-name page.viewed --always", "dismissed: 1")
		insert()
		b.outputHas("dismiss unmatched --event-name page.viewed", "dismissed: 0")
		b.outputHas("dismiss unmatched", "dismissed: 2")
	})
}

func TestAFileRemovesItsLastReceiver(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers:\n- {key: mail, event: order.placed, exec: ['true']}\n")
		b.succeeds("relay", "--once", "--all-lanes")
		b.succeeds("fire", "order.placed", "--payload", "{}")
		time.Sleep(time.Minute)
		b.file("receivers.yaml", "service: shop\nremoved: [mail]\nallow_unmatched: ['order.*']\n")
		b.succeeds("relay", "--once", "--all-lanes")
		b.outputHas("status", "mail was removed", "before it had run 1 event")
	})
}
