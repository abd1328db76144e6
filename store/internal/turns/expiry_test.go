package turns_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

func TestExpiredDeliveriesLeaveTheRateToOthers(t *testing.T) {
	rate := waybill.Limit{Rate: 1, Per: time.Hour, Burst: 1}
	for name, f := range map[string]waybill.Flow{"receiver": {Limit: rate}, "key": {Key: byLetters, PerKey: rate}} {
		t.Run(name, func(t *testing.T) {
			onEachStore(t, declare(waybill.Options{Flow: &f, ExpiresAfter: 10 * time.Minute}), func(b *testBundle) {
				b.fire("a1 a2 a3")
				b.db.Advance(10 * time.Minute)
				b.fire("a4 a5")
				b.claims("a1 a2 a3 a4")
				b.claims("")
			})
		})
	}
}

func TestNewestDeliveryDoesNotInheritAnExpiry(t *testing.T) {
	latest := &waybill.Flow{Key: byLetters, Ordered: true, Latest: true}
	onEachStore(t, declare(waybill.Options{Flow: latest, Delay: time.Hour, ExpiresAfter: 10 * time.Minute}), func(b *testBundle) {
		b.claims("")
		b.fire("a1")
		b.db.Advance(90 * time.Minute)
		b.fire("a2")
		b.claims("a2")
		b.take("a2")
		if d := b.runs["a2"]; d.DueAt.Before(d.Event.RecordedAt) {
			b.Errorf("it was due at %s, before it was fired at %s", d.DueAt, d.Event.RecordedAt)
		}
	})
}
