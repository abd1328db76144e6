package web

import (
	"fmt"
	"net/http"
	"testing"
)

func TestPagesThatOfferARetryNameTheFailureEvent(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		failed := b.incident()
		if _, err := b.store.DB().Exec(`UPDATE waybill_history SET failure_event = ? WHERE outcome = 'failed'`, "crm.<failed>"); err != nil {
			b.t.Fatal(err)
		}
		const fired = "crm.<failed> has already fired for "
		for path, want := range map[string]string{
			fmt.Sprint("delivery/", failed.ID): fired + "it",
			"retry?receiver=crm.notify":        fired + "3 deliveries",
			"deliveries?q=status:failed":       "fired crm.<failed>",
		} {
			b.shows(b.get("oscar", path), http.StatusOK, want)
		}
		page := b.get("oscar", fmt.Sprint("delivery/", failed.ID))
		b.lacks(page, "Retry now")
		b.shows(b.get("oscar", b.link(page, "retry?id=")), http.StatusOK, "Nothing has changed yet", fired+"1 delivery")
		if _, err := b.store.DB().Exec(`UPDATE waybill_history SET failure_event = NULL WHERE delivery_id = ?`, failed.ID); err != nil {
			b.t.Fatal(err)
		}
		b.shows(b.get("oscar", ""), http.StatusOK, fired+"failed deliveries to crm.notify")
	})
}
