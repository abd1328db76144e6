package web

import (
	"strings"
	"testing"
)

func TestQuietReceivers(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.incident()
		b.shows(b.get("rita", "receivers"), 200, "crm.notify", "never", "mail.receipt", " ago")
		for _, page := range []string{"receivers?quiet_for=26h", "api/receivers?quiet_for=1+day"} {
			if got := b.get("rita", page).body; !strings.Contains(got, "crm.notify") || strings.Contains(got, "mail.receipt") {
				t.Errorf("%s must list only the receiver that fails:\n%s", page, got)
			}
		}
		b.shows(b.get("rita", "api/receivers?quiet_for=26"), 400, "the unit is missing")
	})
}
