package ops_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/store"
)

func (b *storeBundle) countByStatus(filter store.Filter) map[string]console.StatusCount {
	b.Helper()
	counts, err := console.CountByStatus(b.Context(), b, filter)
	b.must(err)
	return counts
}

func TestCountsAreExactOrALowerBound(t *testing.T) {
	exactly := func(n int) console.StatusCount { return console.StatusCount{Deliveries: n, Exact: true} }
	atLeast := func(n int) console.StatusCount { return console.StatusCount{Deliveries: n} }
	succeeded := store.Ack{Status: waybill.Succeeded}
	onEachStore(t, func(b *storeBundle) {
		b.fire(3)
		b.end("crm", failed)
		b.fire(2)
		b.end("crm", succeeded)
		b.fire(1)
		equal(b, "a small outbox", b.countByStatus(store.Filter{}), map[string]console.StatusCount{
			"": exactly(6), "failed": exactly(3), "waiting": exactly(1), "succeeded": exactly(2),
			"retrying": exactly(0), "scheduled": exactly(0), "running": exactly(0), "cancelled": exactly(0),
		})

		targets := make([]waybill.Target, 25_000)
		for i := range targets {
			targets[i].Name = strconv.Itoa(i)
		}
		b.declare("hooks", time.Hour, &targets)
		b.fire(1)
		targets = nil
		b.fire(1)
		b.end("crm", succeeded)
		all := b.countByStatus(store.Filter{})
		equal(b, "all", all[""], atLeast(10_000))
		equal(b, "scheduled", all["scheduled"], atLeast(10_000))
		equal(b, "old failed ones", all["failed"], exactly(3))
		equal(b, "new successes", all["succeeded"], atLeast(1))
		equal(b, "scheduled ones of a key", b.countByStatus(store.Filter{Target: "7"})["scheduled"], exactly(1))
	})
}
