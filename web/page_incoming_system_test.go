//go:build system || soak

package web

import (
	"strings"
	"testing"
	"time"
)

// confirm follows a link to an action, and sends the form of its question.
func (b *testBundle) confirm(user, link, question string) {
	b.t.Helper()
	b.shows(b.get(user, link), 200, question)
	action, form, _ := strings.Cut(link, "?")
	b.shows(b.post(user, action, form+"&reason=test"), 303)
}

func TestIncomingRows(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.shows(b.get("rita", "incoming"), 200, "No waiting rows")
		b.refuseCards()
		b.insert("card.added", secretPayload)
		b.insert(hostile, hostile)
		b.insert(hostile, "{")
		b.work()
		time.Sleep(10 * time.Second)

		overview := b.get("ada", "")
		b.shows(overview, 200, "3 incoming rows can't be fired", "no bank for", "4111-1111")
		list := b.get("ada", b.link(overview, "incoming?"))
		b.shows(list, 200, "card.added", "onerror=alert(1)")
		b.shows(b.get("ada", b.link(list, "incoming?id=1")), 200, secretPayload)
		if page := b.get("ada", b.link(list, "incoming?id=2")); strings.Contains(page.body, "<img") {
			t.Errorf("the page runs what a row contains:\n%s", page.body)
		}
		if strings.Contains(b.get("rita", "incoming").body, "<button") ||
			strings.Contains(b.get("oscar", "incoming").body, "delete_incoming") {
			t.Error("a user sees buttons that are refused")
		}

		b.shows(b.post("ada", "delete_incoming", "reason=test"), 400, "no incoming row is selected")
		b.confirm("ada", b.link(list, "delete_incoming")+"?id=2", "1 incoming row would be deleted, and its event would be lost")
		b.down.Store(false)
		b.confirm("oscar", b.link(overview, "retry_incoming"), "2 incoming rows would be tried again")
		time.Sleep(10 * time.Second)
		b.shows(b.get("rita", "deliveries?q=status:succeeded"), 200, "cards card.added bank")
		b.confirm("ada", b.link(list, "delete_incoming?failed"), "1 incoming row would be deleted")
		b.shows(b.get("rita", ""), 200, "OK: everything")
		if did := b.records(); len(did) != 3 {
			t.Errorf("the records are %v, want three", did)
		}
	})
}

func TestButtonsOfUnmatchedRows(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.work()
		for _, name := range []string{"order.palced", "order.palced", "user.created"} {
			b.insert(name, "{}")
		}
		time.Sleep(time.Minute)
		page := b.get("oscar", "")
		b.shows(page, 200, "2 events named order.palced matched no receiver", "1 event named user.created")
		b.shows(b.get("oscar", "api/dismiss?kind=missed&event_name=user.created"), 400, "only selects among unmatched events")
		b.confirm("oscar", b.link(page, "dismiss"), "would stop reporting 2 events named order.palced")
		time.Sleep(time.Minute)
		b.shows(b.get("rita", ""), 200, "1 problem", "1 event named user.created")
	})
}
