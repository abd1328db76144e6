package web

import (
	"context"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

func TestRetryNowWithoutAWorkerDoesNotBlameTheDatabase(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(1, order)
		got := b.post("oscar", "delivery/1/attempt", "")
		if to := got.header.Get("Location"); got.status != http.StatusSeeOther || !strings.Contains(to, "retry+has+been+recorded") {
			b.t.Errorf("status %d to %q: %s", got.status, to, got.text())
		}
	})
}

func TestCancelDoesNotCallLaterArrivalsRunning(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(1, order)
		set := regexp.MustCompile(`"set":"([^"]+)"`).FindStringSubmatch(b.get("oscar", "api/cancel?receiver=crm.notify").body)[1]
		b.fire(2, order)
		claim := store.ClaimRequest{Relay: "relay", Receivers: []string{"crm.notify"}, Limit: 3, Lease: time.Hour}
		if _, err := b.store.Claim(b.t.Context(), claim); err != nil {
			b.t.Fatal(err)
		}
		got := b.post("oscar", "api/cancel", url.Values{"receiver": {"crm.notify"}, "set": {set}, "reason": {"test"}}.Encode())
		if b.shows(got, http.StatusOK, `"count":1`); strings.Contains(got.body, "running") {
			b.t.Errorf("got %s", got.body)
		}
	})
}

func TestWideSelectionsOfTheAPINeedAll(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		for _, c := range [][2]string{{"retry", "status:failed"}, {"retry", "status:succeeded+receiver:crm.notify"}, {"cancel", "status:owed"}} {
			b.shows(b.post("oscar", "api/"+c[0], "reason=test&q="+c[1]), http.StatusBadRequest, "all=true")
			b.shows(b.post("oscar", "api/"+c[0], "reason=test&all=true&q="+c[1]), http.StatusOK)
		}
	})
}

func TestEveryOperatorSeesWhoDidWhatAndWhy(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.incident()
		b.shows(b.post("ada", "api/retry", "q=error:Unavailable&reason=the+CRM+is+back"), http.StatusOK)
		if to := b.get("oscar", "deliveries?q=action%3Dretry").header.Get("Location"); !strings.HasSuffix(to, "actions?action=retry") {
			b.t.Errorf("the search leads to %q", to)
		}
		got := b.get("oscar", "actions?action=retry")
		if b.shows(got, http.StatusOK, "ada", "the CRM is back"); strings.Contains(got.body, "Unavailable") {
			b.t.Error("a user without payloads sees a part of an error")
		}
		b.shows(b.get("oscar", "actions?action=cancel"), http.StatusOK, "No actions")
	})
}

func TestPayloadSearchSaysThatThereAreMore(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(shownEvents+1, waybill.Event{Name: "nobody.wants", Payload: []byte(`{"a":1}`)})
		b.shows(b.get("ada", "deliveries?q=a%3D1"), http.StatusOK, "only the newest 100 matches")
	})
}

func TestPruneOfOnlyPayloadsCanBeConfirmed(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.store.Info().Registry.AllowUnmatched("nobody.wants")
		b.fire(1, waybill.Event{Name: "nobody.wants", Payload: []byte(`{}`)})
		if _, err := b.store.DB().ExecContext(b.t.Context(), `UPDATE waybill_event SET keep_seconds = 1`); err != nil {
			b.t.Fatal(err)
		}
		time.Sleep(time.Hour)
		b.shows(b.get("ada", "prune"), http.StatusOK, "the payload of 1 other event", "Reason")
	})
}

func TestTimeThatIsFarAwayIsNotNow(t *testing.T) {
	if got := ago(time.Now(), time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)); !strings.Contains(string(got), " days<") {
		t.Errorf("got %s", got)
	}
}

func TestPausedKeyDoesNotPauseItsReceiver(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.store.Info().Registry.Add(waybill.Receiver{
			Key: "keyed", Event: "keyed", Run: func(context.Context, *waybill.Delivery) error { return nil },
			Options: waybill.Options{Flow: &waybill.Flow{Ordered: true, Key: func(*waybill.Registry, *waybill.Event) (string, error) { return "acme", nil }}},
		})
		b.shows(b.post("oscar", "api/pause", "receiver=keyed&target=acme&reason=test"), http.StatusOK)
		b.work()
		b.fire(1, waybill.Event{Name: "keyed", Payload: []byte(`{}`)})
		time.Sleep(time.Minute)
		b.shows(b.get("rita", "receiver?name=keyed"), http.StatusOK, "keyed key paused")
	})
}
