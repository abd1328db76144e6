package web

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// records returns what operators did, as the outbox recorded it.
func (b *testBundle) records() (all []map[string]any) {
	b.t.Helper()
	events, err := b.store.Events(b.t.Context(), store.EventFilter{Name: "waybill.action"})
	if err != nil {
		b.t.Fatal(err)
	}
	for _, event := range events {
		var record map[string]any
		if err := json.Unmarshal(event.Payload, &record); err != nil {
			b.t.Fatal(err)
		}
		delete(record, "filter")
		all = append(all, record)
	}
	return all
}

func TestRolesAreCheckedOnTheServer(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		failed := b.incident()
		form := "receiver=crm.notify&lane=crm&keep=1h&reason=test&id=" + path(failed.ID)
		for _, v := range views() {
			for _, user := range []string{"rita", "oscar"} {
				if users[user].Role >= v.role {
					continue
				}
				for _, prefix := range []string{"", "api"} {
					at := prefix + strings.ReplaceAll(v.path, "{id}", path(failed.ID))
					at = strings.TrimPrefix(at, "/")
					got := b.get(user, at+"?"+form)
					if v.method == http.MethodPost {
						got = b.post(user, at, form)
					}
					b.shows(got, 403, "needs the role "+v.role.String())
				}
			}
		}
		if did := b.records(); len(did) > 0 || len(b.deliveries(store.Filter{Status: waybill.Failed})) != 3 {
			t.Errorf("users without the role did %v", did)
		}
		b.shows(b.get("stranger", ""), 401, "log in")
		b.shows(b.get("stranger", "api/"), 401, "log in")
		if page := b.get("rita", "deliveries?q=status:failed"); strings.Contains(page.body, "checkbox") || strings.Contains(page.body, "<button") {
			t.Error("a reader sees buttons that are refused")
		}
	})
}

func TestActionsAreRecorded(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		failed := b.incident()
		b.shows(b.post("oscar", "retry", "receiver=crm.notify"), 400, "give a reason")
		b.shows(b.post("oscar", "retry", "receiver=crm.notify&reason=+"), 400, "give a reason")
		b.shows(b.get("oscar", "retry?receiver=crm.notify"), 200, "3 deliveries to crm.notify")
		if did := b.records(); did != nil {
			t.Errorf("a preview did %v", did)
		}
		b.down.Store(false)
		for _, c := range []struct{ path, form, next, done string }{
			{"delivery/" + path(failed.ID) + "/attempt", "", "/waybill/delivery/" + path(failed.ID), "the attempt succeeded"},
			{"pause", "receiver=crm.notify&reason=down&for=1h", "/waybill/", "crm.notify is paused"},
			{"resume", "receiver=crm.notify&reason=up", "/waybill/", "crm.notify is resumed"},
			{"retry", "receiver=crm.notify&reason=up&back=errors", "/waybill/errors", "2 deliveries to crm.notify are sent again"},
		} {
			got := b.post("oscar", c.path, c.form)
			next, err := (&url.URL{Path: "/waybill/" + c.path}).Parse(got.header.Get("Location"))
			if got.status != http.StatusSeeOther || err != nil || next.Path != c.next || next.Query().Get("done") != c.done {
				t.Errorf("%s: status %d, and then %s; want %s, and %q", c.path, got.status, next, c.next, c.done)
			}
			time.Sleep(time.Second)
		}
		want := []map[string]any{
			{"action": "retry", "by": "oscar", "reason": "retry now", "deliveries": 1.0, "handled": true},
			{"action": "pause", "by": "oscar", "reason": "down"},
			{"action": "resume", "by": "oscar", "reason": "up"},
			{"action": "retry", "by": "oscar", "reason": "up", "deliveries": 2.0},
		}
		if diff := cmp.Diff(want, b.records()); diff != "" {
			t.Errorf("recorded actions (-want +got):\n%s", diff)
		}
		page := b.get("oscar", "delivery/"+path(failed.ID))
		b.shows(page, 200, "with the same error 9 min ago Retry by oscar: retry now", "s ago Attempt 1 succeeded", "Send again")
		b.shows(b.post("oscar", "delivery/"+path(failed.ID)+"/attempt", ""), 400, "has succeeded") // not twice by one click
		b.shows(b.get("oscar", "retry?q=status:succeeded&id="+path(failed.ID)), 200, "1 delivery would be sent again")
	})
}

// Payloads need their own permission, also through the search and through the API.
func TestPayloads(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		failed := b.incident()
		delivery, event := "delivery/"+path(failed.ID), "event/"+path(failed.EventID)
		for _, at := range []string{delivery + "?payload=1", event + "?payload=1", "deliveries?q=customer.id=7", "deliveries?q=card=4111-1111"} {
			for _, prefix := range []string{"", "api/"} {
				b.shows(b.get("rita", prefix+at), 403, "rita may not see payloads")
				if got := b.get("paul", prefix+at); got.status != 200 {
					t.Errorf("%s%s: paul may see payloads, and gets the status %d", prefix, at, got.status)
				}
			}
		}
		b.shows(b.get("paul", delivery+"?payload=1"), 200, "4111-1111")
		b.shows(b.get("oscar", "retry?q=card=4111-1111"), 400)
		for _, user := range []string{"rita", "paul"} {
			for _, at := range []string{"", "deliveries", "errors", delivery, event, "deliveries?q=status:failed"} {
				for _, prefix := range []string{"", "api/"} {
					want := user == "paul" && strings.HasPrefix(prefix+at, "deliveries") // only lists show one unasked
					if got := strings.Contains(b.get(user, prefix+at).body, "4111-1111"); got != want {
						t.Errorf("%s%s shows a payload to %s: %t, want %t", prefix, at, user, got, want)
					}
				}
			}
		}
	})
}

func TestOtherSitesCannotAct(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		for name, values := range map[string][2]string{
			"Sec-Fetch-Site": {"cross-site", "same-origin"},
			"Origin":         {"https://evil.example", "http://example.com"},
		} {
			for i, want := range []int{http.StatusForbidden, http.StatusSeeOther} {
				r := httptest.NewRequest(http.MethodPost, "http://example.com/waybill/pause", strings.NewReader("receiver=crm.notify&reason=x"))
				r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
				r.Header.Set(name, values[i])
				if got := b.send("ada", r); got.status != want {
					t.Errorf("%s: %s gets the status %d, want %d", name, values[i], got.status, want)
				}
			}
		}
	})
}

// The address of the next page comes from a form, so it must stay in the dashboard.
func TestActionsDoNotLeadToOtherSites(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		for _, back := range []string{"//evil.example", "https://evil.example", `\\evil.example`, "/\\evil.example", "javascript:alert(1)", "../../other"} {
			got := b.post("ada", "pause", "receiver=crm.notify&reason=x&back="+url.QueryEscape(back))
			page, _ := url.Parse("https://host.example/waybill/pause")
			next, err := page.Parse(got.header.Get("Location"))
			if err != nil || next.Host != page.Host || next.Path != "/waybill/" {
				t.Errorf("back=%s leads to %s, %v", back, next, err)
			}
		}
	})
}
