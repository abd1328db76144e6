package calls_test

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/sizing"
)

// backlog began with 90 calls of 20 events, and has finished 55 of them.
func backlog(t *testing.T, slots int, flow *waybill.Flow) *testBundle {
	b := setup(t, stores.SQLite(t), waybill.Options{MaxEvents: 20, Flow: flow}, func(context.Context, string, int) error {
		time.Sleep(700 * time.Millisecond)
		return nil
	})
	var events []any
	for i := range 1800 {
		events = append(events, change{Key: strconv.Itoa(i % 5)})
	}
	must(b.store.FireAll(t.Context(), events...))
	b.start(bridge.Options{Slots: slots})
	time.Sleep(39000 * time.Millisecond)
	return b
}

func (b *testBundle) status() *ops.Receiver {
	report := must(ops.Status(b.t.Context(), b.store, nil))
	return report.Receivers[len(report.Receivers)-1]
}

func TestStatusCountsCalls(t *testing.T) {
	t.Parallel()
	bubble.Run(t, "short of slots", func(t *testing.T) {
		b := backlog(t, 1, ordered())
		if r := b.status(); r.Ready < 30 || r.Ready > 45 || r.Waiting < 600 {
			t.Errorf("%d are ready and %d waiting, want about 35 calls for 700 deliveries: %+v", r.Ready, r.Waiting, r.Waits)
		}
		lane := sizing.Observe(must(ops.Measure(t.Context(), b.store, nil, waybill.DefaultLane)).Running)
		if waiting := lane.Due + lane.Queued; waiting < 30 || waiting > 45 || lane.Runs > 60 {
			t.Errorf("the planner sees %d waiting and %d finished runs", waiting, lane.Runs)
		}
		if trace, err := replay.OfLane(t.Context(), b.store, waybill.DefaultLane, time.Time{}, time.Time{}); err != nil {
			t.Error(err)
		} else if len(trace.Jobs) != 90 {
			t.Errorf("the planner replays %d runs", len(trace.Jobs))
		}
	})
	bubble.Run(t, "one key", func(t *testing.T) {
		if r := backlog(t, 10, nil).status(); r.Ready != 0 || !strings.Contains(r.Waits.Text, "earlier deliveries") {
			t.Errorf("%d are ready, and %+v", r.Ready, r.Waits)
		}
	})
}
