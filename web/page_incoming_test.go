package web

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

// refuseCards adds a receiver that cannot be planned while the CRM is down. Its error quotes the event.
func (b *testBundle) refuseCards() {
	b.down.Store(true)
	b.store.Info().Registry.Add(waybill.Receiver{
		Key: "cards", Event: "card.added", Run: func(context.Context, *waybill.Delivery) error { return nil },
		Targets: func(_ context.Context, event *waybill.Event) ([]waybill.Target, error) {
			if b.down.Load() {
				return nil, fmt.Errorf("no bank for %s of %s", event.Payload[max(0, len(event.Payload)-50):], event.Headers)
			}
			return []waybill.Target{{Name: "bank"}}, nil
		},
	})
}

func (b *testBundle) insert(name, payload string) {
	b.t.Helper()
	const insert = `INSERT INTO waybill_incoming (name, payload, headers) VALUES (?, ?, '{"token": "opensesame"}')`
	if _, err := b.store.DB().ExecContext(b.t.Context(), insert, name, payload); err != nil {
		b.t.Fatal(err)
	}
}

// link returns the first address on a page that begins with a text.
func (b *testBundle) link(page answer, begin string) string {
	b.t.Helper()
	for _, link := range page.links(b.t, &url.URL{Path: "/"}) {
		if address := strings.TrimPrefix(link.String(), "/"); strings.HasPrefix(address, begin) {
			return address
		}
	}
	b.t.Fatalf("the page has no link to %s:\n%s", begin, page.body)
	return ""
}

// confirm follows a link to an action, and sends the form of its question.
func (b *testBundle) confirm(user, link, question string) {
	b.t.Helper()
	b.shows(b.get(user, link), 200, question)
	action, form, _ := strings.Cut(link, "?")
	b.shows(b.post(user, action, form+"&reason=test"), 303)
}

func TestIncomingRows(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.shows(b.get("rita", "incoming"), 200, "No row waits")
		b.refuseCards()
		b.insert("card.added", secretPayload)
		b.insert(hostile, hostile)
		b.insert(hostile, "{")
		b.work()
		time.Sleep(10 * time.Second)

		overview := b.get("ada", "")
		b.shows(overview, 200, "3 incoming rows cannot be fired", "no bank for", "4111-1111")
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

func TestPagesOfIncomingRows(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		for i := range pageSize + 1 {
			b.insert(fmt.Sprint("event.", i), "{}")
		}
		b.shows(b.get("rita", b.link(b.get("rita", "incoming"), "incoming?failed=false")), 200, fmt.Sprint("event.", pageSize))
	})
}

func TestErrorsOfIncomingRowsAreConcealed(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.refuseCards()
		b.insert("card.added", secretPayload)
		b.insert("card.added", `{"text": "`+strings.Repeat("long ", 500)+`", "card": "4111-2222"}`)
		b.work()
		time.Sleep(10 * time.Second)
		b.shows(b.get("paul", "api/incoming"), 200, "4111-1111", "4111-2222", "opensesame")
		b.shows(b.get("oscar", "incoming?payload=show"), 403)
		for _, path := range []string{"", "api/", "incoming", "api/incoming"} {
			page := b.get("oscar", path)
			b.shows(page, 200, "no bank for", "[hidden]")
			if strings.Contains(page.body, "4111") || strings.Contains(page.body, "opensesame") {
				t.Errorf("/%s shows a part of the event:\n%s", path, page.text())
			}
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
		b.shows(page, 200, "2 incoming rows named order.palced matched no receiver", "1 incoming row named user.created")
		b.shows(b.get("oscar", "api/dismiss?kind=missed&event_name=user.created"), 400, "only for the kind unmatched")
		b.confirm("oscar", b.link(page, "dismiss"), "would stop reporting 2 events named order.palced")
		time.Sleep(time.Minute)
		b.shows(b.get("rita", ""), 200, "1 problem", "1 incoming row named user.created")
	})
}
