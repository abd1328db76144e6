package web

import (
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
)

func TestAnEmptyOutbox(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.shows(b.get("rita", ""), 200, "OK", "crm.notify", "No relay or worker is running", "rita (role: read)")
		b.shows(b.get("rita", "deliveries"), 200, "No deliveries yet")
		b.shows(b.get("rita", "errors"), 200, "No attempts have failed")
		b.shows(b.get("rita", "delivery/9"), 404, "there is no delivery 9")
		b.shows(b.get("rita", "event/9"), 404, "there is no event 9")
		b.shows(b.get("rita", "delivery/x"), 404, "x is not an id")
		b.shows(b.get("rita", "api/other"), 404)
		b.shows(b.get("oscar", "retry"), 400, "the filter is empty")
		b.shows(b.get("oscar", "retry?receiver=crm.notify"), 200, "Nothing matches")
	})
}

func TestAnIncident(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		failed := b.incident()
		b.shows(b.get("rita", ""), 200, "1 problem", "crm.notify", "503 Service Unavailable", "Show the errors")
		b.shows(b.get("oscar", ""), 200, "Retry 3 failed")
		b.shows(b.get("rita", "errors"), 200, "503 Service Unavailable", "crm.notify")
		b.shows(b.get("rita", "deliveries?q=status:failed"), 200, path(failed.ID), "crm.notify order.placed 2 finished")
		b.shows(b.get("rita", "delivery/"+path(failed.ID)), 200, "Not delivered to crm.notify", "Attempt 2 failed", "(order.placed) was fired")
		b.shows(b.get("rita", "event/"+path(failed.EventID)), 200, "mail.receipt", "succeeded", "crm.notify", "failed")
		if page := b.get("rita", ""); strings.Contains(page.body, "OK: ") {
			b.t.Error("the overview says OK during an incident")
		}
	})
}

func TestDismissFailures(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.incident()
		b.shows(b.get("oscar", ""), 200, `Dismiss`)
		b.shows(b.get("oscar", "cancel?receiver=crm.notify&q=status:failed"), 200, "3 deliveries to crm.notify would be cancelled")
		b.post("oscar", "cancel", "receiver=crm.notify&q=status:failed&reason=imported+by+hand")
		b.shows(b.get("rita", ""), 200, "OK: everything is being delivered on time")
	})
}

func TestSearchForAnEvent(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		id := path(b.fire(1, order))
		for _, prefix := range []string{"", "api/"} {
			if got := b.get("rita", prefix+"deliveries?q=event:"+id); !strings.HasSuffix(got.header.Get("Location"), prefix+"event/"+id) {
				t.Errorf("the search for event:%s has the status %d and leads to %q:\n%s", id, got.status, got.header.Get("Location"), got.text())
			}
		}
		b.shows(b.get("rita", "deliveries?q=event:"+id+"+receiver:crm.notify"), 200, "waiting crm.notify")
		if got := b.get("rita", "deliveries?q=event:order.plcaed"); got.status != 400 || strings.Contains(got.text(), "--") {
			t.Errorf("a search for an unknown name has the status %d, and names a flag:\n%s", got.status, got.text())
		}
	})
}

// Operators see what others have paused, and why. A retry says that it waits.
func TestPauses(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		failed := b.incident()
		b.post("oscar", "pause", "receiver=crm.notify&reason=the+CRM+moves")
		b.shows(b.get("rita", ""), 200, "crm.notify has been paused by oscar since 00:10:00: the CRM moves")
		b.shows(b.get("oscar", ""), 200, "Resume")
		for page, offer := range map[string]string{"errors": ">Pause<", "delivery/" + path(failed.ID): "Retry now"} { // an attempt would only wait
			got := b.get("oscar", page)
			b.shows(got, 200, "paused", "Resume")
			if strings.Contains(got.body, offer) {
				b.t.Errorf("%s has the button %s for a paused receiver", page, offer)
			}
		}
		b.shows(b.get("oscar", "retry?receiver=crm.notify"), 200, "3 deliveries to crm.notify would be sent again later, because the receiver is paused by oscar: the CRM moves")
		b.post("oscar", "retry", "receiver=crm.notify&reason=x")
		b.shows(b.get("rita", ""), 200, "OK: everything that isn't paused is being delivered on time")
	})
}

func TestTheDatabaseDoesNotAnswer(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		id := b.fire(1, order)
		sqlitetest.Break(b.t, b.store)
		for _, page := range []string{"", "deliveries", "errors", "retry", "delivery/" + path(id+1), "event/" + path(id)} {
			b.shows(b.get("ada", page), 503, "no such table", "That didn't work")
			if json := b.get("ada", "api/"+page); json.status != 503 || !strings.HasPrefix(json.body, `{"error":"`) {
				t.Errorf("api/%s: status %d, %s", page, json.status, json.body)
			}
		}
		b.shows(b.post("ada", "retry", "reason=again"), 503, "no such table")
		b.shows(b.post("ada", "pause", "receiver=mail.receipt&reason=again"), 503, "no such table")
	})
}

// Every link must work below the path where the dashboard is mounted.
func TestLinks(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.incident()
		begin, _ := url.Parse("/waybill/")
		seen := map[string]bool{}
		for todo := []*url.URL{begin}; len(todo) > 0; todo = todo[1:] {
			page := todo[0]
			if page.Fragment = ""; seen[page.String()] {
				continue
			}
			if strings.HasPrefix(page.String(), "data:image/svg+xml;") { // a download that the page itself contains
				continue
			}
			seen[page.String()] = true
			below, found := strings.CutPrefix(page.String(), "/waybill/")
			if strings.HasSuffix(below, "/attempt") || isAction(below) { // only with the fields of a form
				continue
			}
			got := b.get("ada", below)
			if !found || (got.status != 200 && got.status != 303) {
				t.Errorf("a page links to %s, which has the status %d", page, got.status)
			}
			if strings.HasPrefix(got.header.Get("Content-Type"), "text/html") {
				todo = append(todo, got.links(t, page)...)
			}
		}
		if len(seen) < 20 {
			t.Errorf("the pages have %d links, want at least 20: %v", len(seen), seen)
		}
	})
}

func TestHostileTexts(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.work()
		b.fire(1, waybill.Event{Name: hostile, Payload: []byte(`{"text":"</pre><img src=x>"}`), Headers: map[string]string{"from": hostile}})
		time.Sleep(time.Minute)
		failed := b.deliveries(store.Filter{Status: waybill.Failed})[0]
		q := url.QueryEscape(hostile)
		b.post("ada", "retry", "id="+path(failed.ID)+"&reason="+q)
		time.Sleep(time.Minute)
		for _, page := range []string{
			"", "errors", "deliveries", "deliveries?q=status:failed", "deliveries?q=" + q, "?done=" + q, "delivery/" + path(failed.ID) + "?payload=show",
			"event/" + path(failed.EventID) + "?payload=show", "pause?receiver=" + q, "resume?back=" + q + "&" + q + "=1&lane=" + q, "retry?receiver=" + q + "&cause=" + q,
			"retry?receiver=" + q, "prune?keep=" + q, "delivery/" + q,
		} {
			got := b.get("ada", page)
			if strings.Contains(got.body, "<img") || strings.Contains(got.body, "<script>") || got.status == 500 {
				t.Errorf("%s: status %d, and the page runs what an event, an error or an address contains:\n%s", page, got.status, got.body)
			}
			if policy := got.header.Get("Content-Security-Policy"); !strings.HasPrefix(policy, "default-src 'none'; ") || strings.Contains(policy, "unsafe") {
				t.Errorf("%s: a script in the page could run: the policy is %q", page, policy)
			}
			if !strings.Contains(got.text(), "onerror=alert(1)") {
				t.Errorf("%s does not show the text:\n%s", page, got.text())
			}
		}
	})
}

func path(id int64) string { return strconv.FormatInt(id, 10) }
