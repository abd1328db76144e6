package web

import (
	"net/http"
	"testing"
)

func TestTheActionsOfOneKindAreFoundBehindOthers(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.incident()
		b.shows(b.post("oscar", "api/retry", "q=status:failed&all=true&reason=the+CRM+is+back"), http.StatusOK)
		for range 30 {
			b.shows(b.post("ada", "api/pause", "receiver=crm.notify&reason=down"), http.StatusOK)
			b.shows(b.post("ada", "api/resume", "receiver=crm.notify&reason=up"), http.StatusOK)
		}
		b.shows(b.get("ada", "actions?action=retry"), http.StatusOK, "oscar", "the CRM is back")
	})
}
