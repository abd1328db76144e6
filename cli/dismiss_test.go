package cli

import (
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestDismissMissedEvents(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers:\n- {key: audit, event: 'order.*', exec: ['true']}\n")
		b.succeeds("fire", "order.placed", "--payload", "{}", "--receivers", b.file("other.yaml", oneReceiver))
		const by0140 = `DELETE FROM waybill_delivery WHERE receiver <> 'a';
			INSERT INTO waybill_missed (receiver, kind, event_id, event, recorded_at, confirmed)
			SELECT 'audit', 'missed', id, name, recorded_at, true FROM waybill_event`
		if _, err := b.openSQLite(waybill.NewRegistry("shop")).DB().ExecContext(t.Context(), by0140); err != nil {
			t.Fatal(err)
		}

		b.outputHas("status", "audit missed 1 event", "set Subscribe", "bridge replay --receiver audit")
		b.fails(2, []string{"name the kind of problem: missed,"}, "dismiss", "late")
		b.outputHas("dismiss missed --dry-run", "would be dismissed: 1")
		b.outputHas("dismiss unordered", "dismissed: 0")
		b.outputHas("dismiss missed --receiver audit --reason tests", "dismissed: 1")
		b.outputHas("dismiss missed --dry-run", "would be dismissed: 0")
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
		b.fails(2, []string{"only for unmatched"}, "dismiss", "missed", "--always")
		b.outputHas("dismiss unmatched --event-name page.viewed --always", "dismissed: 1")
		insert()
		b.outputHas("dismiss unmatched --event-name page.viewed", "dismissed: 0")
		b.outputHas("dismiss unmatched", "dismissed: 2")
	})
}
