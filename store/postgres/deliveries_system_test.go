//go:build system || soak

package postgres

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// What an operator looks at must not read the whole history, even with the plans of empty tables.
func TestReadsBesideAHistory(t *testing.T) {
	t.Parallel()
	const settled, due, most = 20_000, 3_000, 1_000
	url := services.Postgres(t)
	p := newPlanTables(t, url)
	pool := newPool(t, url, 1)
	s := newPlanStore(t, pool, planLane...)
	list := func(filter store.Filter) func() (int, error) {
		return func() (int, error) {
			found, err := s.Deliveries(t.Context(), filter)
			return len(found), err
		}
	}
	attempts := func(filter store.HistoryFilter) func() (int, error) {
		return func() (int, error) {
			found, err := s.History(t.Context(), filter)
			return len(found), err
		}
	}
	reads := []struct {
		name string
		read func() (int, error)
		want int
	}{
		{"all deliveries", list(store.Filter{}), 100},
		{"deliveries by id", list(store.Filter{IDs: []int64{7, 8}}), 2},
		{"deliveries of an event", list(store.Filter{Events: []int64{7}}), 1},
		{"failed deliveries", list(store.Filter{Status: waybill.Failed}), 3},
		{"failed deliveries of a receiver", list(store.Filter{Status: waybill.Failed, Receiver: planLane[1]}), 1},
		{"pending deliveries of a receiver", list(store.Filter{Status: waybill.Pending, Receiver: planLane[1]}), 100},
		{"running deliveries", list(store.Filter{Status: waybill.Running}), 0},
		{"failed deliveries that were due", list(store.Filter{Status: waybill.Failed, DueBefore: time.Now().Add(time.Hour)}), 3},
		{"failed deliveries that were due long ago", list(store.Filter{Status: waybill.Failed, DueBefore: time.Unix(1, 0)}), 0},
		{"attempts of a delivery", attempts(store.HistoryFilter{Delivery: 7}), 1},
		{"attempts of an event", attempts(store.HistoryFilter{Event: 7}), 1},
		{"failed deliveries that match", func() (int, error) {
			return s.Matching(t.Context(), store.CountRequest{Filter: store.Filter{Status: waybill.Failed, Since: time.Unix(0, 0)}})
		}, 3},
	}
	for range 10 {
		for _, r := range reads {
			if n, err := r.read(); err != nil || n != 0 {
				t.Fatalf("%s: %d rows of empty tables: %v", r.name, n, err)
			}
		}
	}
	p.fillSettled(planLane, settled)
	p.fillDue(planLane, due, 1)
	p.run("UPDATE waybill.history SET outcome = 'failed' WHERE id <= 3")
	for _, r := range reads {
		before := p.rowsRead(pool)
		if n, err := r.read(); err != nil || n != r.want {
			t.Errorf("%s: %d rows, want %d: %v", r.name, n, r.want, err)
		}
		if read := p.rowsRead(pool) - before; read > most {
			t.Errorf("%s: %d rows were read", r.name, read)
		}
	}
}
