//go:build system || soak

package e2e

import (
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestCancelsRaceWithTakesAndKills(t *testing.T) {
	t.Parallel()
	for name, queue := range map[string]func(b *testBundle) string{
		"Asynq":    func(b *testBundle) string { return b.queue },
		"River":    func(*testBundle) string { return "river:" },
		"RabbitMQ": func(b *testBundle) string { return services.RabbitMQ(b) },
	} {
		t.Run(name, func(t *testing.T) {
			parallelButBusy(t)
			b := setup(t, short, short)
			b.use(queue(b))
			raceCancels(b, racedOrders)
		})
	}
}

// raceCancels cancels the oldest owed deliveries again and again, because those are being claimed, taken and run.
func raceCancels(b *testBundle, orders int) {
	var answered sync.Map // by the id of the delivery
	b.to.respond = func(_ http.ResponseWriter, r *http.Request) {
		id, _ := strconv.ParseInt(r.Header.Get("Waybill-Delivery-Id"), 10, 64)
		wait := time.Duration(id%7) * 10 * time.Millisecond
		if id%50 < 2 {
			wait = time.Hour // only a cancel ends it
		}
		answered.Store(id, false)
		select {
		case <-time.After(wait):
			answered.Store(id, true)
		case <-r.Context().Done():
		}
	}
	b.up(b.start("shop", "relay"))
	b.up(b.start("shop", "worker", "--slots", "4"))
	worker := b.start("shop", "worker", "--slots", "4")
	b.up(worker)
	b.fire(orders)

	random := rand.New(rand.NewPCG(1, 2))
	cancelledAt := map[int64]time.Time{}
	owed := func() int { return b.count(`SELECT count(*) FROM waybill.delivery`) }
	kills, fewest, progressAt := 2, owed(), time.Now()
	for ; fewest > 0; time.Sleep(10 * time.Millisecond) {
		if n := owed(); n < fewest {
			fewest, progressAt = n, time.Now()
		}
		if time.Since(progressAt) > 3*time.Minute {
			b.Fatalf("%d deliveries are still owed, and none has settled for 3 minutes", fewest)
		}
		if kills > 0 && fewest < kills*orders*2/3 {
			kills--
			worker.Kill()
			worker = b.start("shop", "worker", "--slots", "4")
		}
		const pick = `SELECT COALESCE(max(id), 0) FROM (SELECT id FROM waybill.delivery ORDER BY id LIMIT $1) AS oldest`
		id := int64(b.count(pick, 1+random.IntN(20)))
		n, _, err := ops.Cancel(b.Context(), b.store, store.Filter{IDs: []int64{max(id, 1)}}, ops.Action{Running: true})
		b.must(err)
		if _, before := cancelledAt[id]; n > 0 && !before {
			cancelledAt[id], err = b.store.Now(b.Context())
			b.must(err)
		}
	}

	all, err := b.store.Deliveries(b.Context(), store.Filter{Limit: -1})
	b.must(err)
	outcomes := map[string]int{}
	for _, d := range all {
		_, arrived := answered.Load(d.ID)
		finished, _ := answered.Load(d.ID)
		reserved := b.count(`SELECT count(*) FROM public.reservation WHERE event_id = $1`, d.EventID)
		at, cancelled := cancelledAt[d.ID]
		succeeded := d.Status == waybill.Succeeded
		switch {
		case !succeeded && (d.Status != waybill.Cancelled || !cancelled):
			b.Errorf("delivery %d is %s: %s", d.ID, d.Status, d.LastError)
		case cancelled && d.TakenAt.After(at):
			b.Errorf("delivery %d has started after its cancel", d.ID)
		case d.Receiver == "reserve" && succeeded != (reserved == 1):
			b.Errorf("delivery %d is %s with %d reservations", d.ID, d.Status, reserved)
		case d.Receiver == "notify" && ((succeeded && finished != true) || (arrived && d.Attempts+d.LostRuns == 0 && !b.wasExcused(d.ID))):
			b.Errorf("delivery %d is %s after %d attempts; its request: %v", d.ID, d.Status, d.Attempts, finished)
		}
		if cancelled {
			outcomes[string(d.Status)+" after "+strconv.Itoa(d.Attempts)+" attempts"]++
		}
	}
	b.Logf("of %d deliveries, a cancel has reached: %v", len(all), outcomes)
	const twice = `SELECT count(*) - count(DISTINCT delivery_id) FROM waybill.history WHERE outcome IN ('succeeded', 'cancelled')`
	if n := b.count(twice); n > 0 || len(all) != 2*orders {
		b.Errorf("%d deliveries, of which %d have two outcomes", len(all), n)
	}
}

// wasExcused reports whether a run was interrupted because its lease couldn't be extended, which uses up no attempt.
func (b *testBundle) wasExcused(id int64) bool {
	const query = `SELECT count(*) FROM waybill.history WHERE delivery_id = $1 AND outcome = 'deferred' AND strpos(error, $2) > 0`
	return b.count(query, id, waybill.ErrLeaseLost.Error()) > 0
}
