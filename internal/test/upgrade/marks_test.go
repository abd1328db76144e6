//go:build system || soak

package upgrade_test

import (
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// The tests in this file continue after testdata/format12/marks.go.

func TestWaitingEventsOfFormat12(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.load(12).migrate()
		p := b.programOf("post", lastReceiver,
			waybill.Receiver{Key: "tracking", Event: "scanned", Options: waybill.Options{Flow: inOrder}},
			waybill.Receiver{Key: "returns", Event: "returned", Options: waybill.Options{Flow: inOrder}},
			waybill.Receiver{Key: "audit", Event: "audit.viewed"}) // its event was allowed to have no receiver
		p.expect(arrivals{"tracking Müller": "1 2", "returns Müller": "1 2"})
	})
}

func TestRemovalAndErasureOfFormat12(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.load(12).migrate()
		st := b.programOf("post").store
		report, err := ops.Status(b.Context(), st, nil)
		b.must(err)
		var removed []string
		for _, problem := range report.Problems {
			if problem.Kind == "removed" {
				removed = append(removed, problem.Receiver)
			}
		}
		b.equal("removed receivers that had work", removed, []string{"sms"})

		scans, err := st.Events(b.Context(), store.EventFilter{Name: "scanned"})
		b.must(err)
		var payloads []string
		for _, event := range scans {
			payloads = append(payloads, string(event.Payload))
		}
		b.equal("payloads", payloads, []string{"", `{"Key":"Müller","N":1}`, `{"Key":"Müller","N":2}`})
	})
}
