//go:build system || soak

package web

import (
	"fmt"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

func TestCancelByOwnIDs(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fireWith("kept", "")
		b.fireWith("k", "")
		b.fireWith("", "req")
		const insert = `INSERT INTO waybill_incoming (name, payload, dedupe_key, correlation_id) VALUES ('order.placed', '1', 'row', 'req')`
		if _, err := b.store.DB().ExecContext(b.t.Context(), insert); err != nil {
			t.Fatal(err)
		}
		cancel := func(search string) answer {
			return b.post("oscar", "api/cancel", "reason=r&q="+url.QueryEscape(search))
		}
		b.shows(cancel(`dedupe_key:""`), 400, "has no value")
		b.shows(cancel("status:pending dedupe_key:other"), 404, "no matching event has")
		b.shows(cancel("k"), 400, "is ambiguous")
		b.confirm("oscar", "cancel?q=dedupe_key:k", "2 deliveries would be cancelled")

		const remedy = "incoming delete 1"
		b.shows(b.get("rita", "deliveries?q=correlation_id:req"), 200, remedy)
		b.shows(b.get("rita", "api/deliveries?q=row"), 400, remedy)
		b.shows(cancel("dedupe_key:row"), 400, remedy)
		b.shows(b.get("oscar", "cancel?q=correlation_id:req"), 200, "2 deliveries would be cancelled", remedy)
		b.shows(cancel("correlation_id:req"), 200, `"count":2`, `"note":"no relay has fired 1 incoming row`, remedy)
		b.shows(b.get("oscar", "cancel?q=correlation_id:req"), 200, "Nothing will change", remedy)
		b.shows(b.post("ada", "api/delete_incoming", "reason=r&id=1"), 200)
		b.shows(b.post("oscar", "api/retry", "reason=r&q=dedupe_key:k+status:cancelled+receiver:crm.notify"), 200)

		b.work()
		time.Sleep(10 * time.Second)
		var got []string
		for _, d := range b.deliveries(store.Filter{Status: waybill.Succeeded}) {
			got = append(got, fmt.Sprint(d.EventID, " ", d.Receiver))
		}
		if slices.Sort(got); !slices.Equal(got, []string{"1 crm.notify", "1 mail.receipt", "2 crm.notify"}) {
			t.Errorf("these have run: %q", got)
		}
	})
}
