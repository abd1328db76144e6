package web

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

func TestASearchForAnActionShowsWhoAndWhyToUsersWithPayloads(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.incident()
		b.shows(b.post("oscar", "api/retry", "q=status:failed&all=true&reason=the+CRM+is+back"), http.StatusOK)
		for range 30 {
			b.shows(b.post("ada", "api/pause", "receiver=crm.notify&reason=down"), http.StatusOK)
			b.shows(b.post("ada", "api/resume", "receiver=crm.notify&reason=up"), http.StatusOK)
		}
		if to := b.get("ada", "deliveries?q=action%3Dretry").header.Get("Location"); !strings.HasSuffix(to, "actions?action=retry") {
			b.t.Errorf("the search leads to %q", to)
		}
		b.shows(b.get("ada", "actions?action=retry"), http.StatusOK, "oscar", "the CRM is back")

		b.fire(1, waybill.Event{Name: "user.clicked", Payload: []byte(`{"action":"retry"}`)})
		time.Sleep(time.Minute) // equal requests share their answer for a moment
		b.shows(b.get("ada", "deliveries?q=action%3Dretry"), http.StatusOK, "user.clicked", "tab Actions")
	})
}
