//go:build system || soak

package web

import (
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
)

func TestButtonsOfMissedEvents(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.work()
		time.Sleep(10 * time.Second)
		miss := func() answer { // as the migration records an event that mail.receipt has missed
			const lose = `DELETE FROM waybill_delivery WHERE receiver = 'mail.receipt';
				INSERT INTO waybill_unmatched (receiver, cause, event_id, name, service, recorded_at)
				SELECT 'mail.receipt', 'missed', id, name, '', recorded_at FROM waybill_event ORDER BY id DESC LIMIT 1`
			tx, err := b.store.DB().BeginTx(b.t.Context(), nil)
			if err == nil {
				_, err = b.store.WithTx(tx).FireAll(b.t.Context(), order)
			}
			if err == nil {
				_, err = tx.Exec(lose)
			}
			if err != nil || tx.Commit() != nil {
				b.t.Fatal(err)
			}
			time.Sleep(time.Minute)
			page := b.get("oscar", "")
			b.shows(page, 200, "mail.receipt missed 1 event")
			return page
		}
		b.confirm("oscar", b.link(miss(), "dismiss"), "would stop reporting 1 event named "+order.Name)
		b.shows(b.get("rita", ""), 200, "OK: everything")
		b.confirm("oscar", b.link(miss(), "replay"), "1 missed delivery to mail.receipt would be created")
		b.shows(b.get("rita", ""), 200, "OK: everything")
	})
}

func TestPagesOfAnUnplannedEvent(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		event := b.fire(1, order)
		const toPlaceholder = `UPDATE waybill_delivery SET receiver = ?, last_error = 'no bank for 4111-1111' WHERE receiver = ?`
		if _, err := b.store.DB().ExecContext(b.t.Context(), toPlaceholder, stored.PlaceholderReceiver("billing"), "crm.notify"); err != nil {
			b.t.Fatal(err)
		}
		b.work()
		time.Sleep(time.Minute)
		overview := b.get("oscar", "")
		list := b.get("oscar", b.link(overview, "deliveries?receiver=billing"))
		delivery := b.get("oscar", b.link(list, "delivery/"))
		b.shows(list, 200, "waiting billing order.placed unplanned", "[hidden]")
		for _, page := range []answer{overview, b.get("oscar", "api/"), delivery, b.get("oscar", "event/"+path(event))} {
			b.shows(page, 200, "no relay is running for the receiver billing")
			if strings.Contains(page.body, stored.PlaceholderPrefix) || strings.Contains(page.body, "4111-") {
				t.Errorf("the page shows the name of the placeholder, or a part of the payload:\n%s", page.text())
			}
		}
		b.confirm("oscar", b.link(delivery, "cancel"), "1 delivery would be cancelled")
		b.shows(b.get("rita", ""), 200, "OK: everything")
	})
}
