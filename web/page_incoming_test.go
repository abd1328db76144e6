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
			b.shows(page, 200, "targets of receiver cards: [hidden]")
			if strings.Contains(page.body, "4111-") || strings.Contains(page.body, "opensesame") {
				t.Errorf("/%s shows a part of the event:\n%s", path, page.text())
			}
		}
	})
}
