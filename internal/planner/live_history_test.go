package planner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestNoTimeoutIsShorterThanARunOfTheWeek(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "mail", Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		st, now := db.Open(reg), time.Now()
		column, digest := ", target_digest", stores.Pick(db, map[string]string{"postgres": ", ''", "sqlite": ", x''", "mysql": ""})
		if digest == "" {
			column = ""
		}
		add := func(ago, run time.Duration, from string) {
			db.Exec(fmt.Sprintf(`INSERT INTO #history (delivery_id, event_id, receiver, target, outcome, attempts, starts,
				max_attempts, claimed_by, due_at, enqueued_at, taken_at, ended_at%s)
				SELECT 1, 1, 'mail', '', 'succeeded', 1, 1, 20, '', %s, %[2]s, %[2]s, %s%s %s`,
				column, db.Time(now.Add(-ago)), db.Time(now.Add(run-ago)), digest, from))
		}
		advised := func() string {
			m, err := ops.Measure(t.Context(), st, nil, waybill.DefaultLane)
			if err != nil {
				t.Fatal(err)
			}
			return strings.Join(questionOf(waybill.DefaultLane, m, reg, time.Time{}).receivers[0].lines(), " ")
		}
		add(72*time.Hour, 200*time.Second, "")
		add(time.Hour, time.Second, "")
		for range 3 { // 6, 42 and 1,806 rows
			add(time.Hour, time.Second, "FROM #history AS a, #history AS b")
		}
		add(time.Hour, time.Second, "FROM #history AS a, (SELECT id FROM #history LIMIT 5) AS b")
		if got := advised(); !strings.Contains(got, "a Timeout of 10m") {
			t.Errorf("before 10,000 short runs: %s", got)
		}
		db.Exec("INSERT INTO #tally (minute, receiver, succeeded) VALUES (" + db.Time(now.Add(-96*time.Hour).Truncate(time.Minute)) + ", 'mail', 1)")
		if got := advised(); !strings.Contains(got, "Don't shorten") {
			t.Errorf("with a deleted run: %s", got)
		}
	})
}

type bookedEvent struct{ N int }

// Whatever becomes of its deliveries, the books of a real worker balance.
func TestAHealthyLaneLacksNoWork(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		const events = 40
		reg := waybill.NewRegistry("shop")
		waybill.Declare[bookedEvent](reg, "booked")
		quick := waybill.Options{MaxAttempts: 2}
		once := func(key string, err error) {
			var seen sync.Map
			waybill.On(reg, key, func(_ context.Context, e bookedEvent) error {
				if _, again := seen.LoadOrStore(e.N, true); again || e.N%4 != 0 {
					return nil
				}
				return err
			}, quick)
		}
		once("retries", waybill.RetryAfter(time.Millisecond))
		once("snoozes", waybill.Snooze(time.Millisecond))
		once("cancels", waybill.Cancel(errors.New("not needed")))
		once("fails", waybill.Permanent(errors.New("broken")))
		waybill.On(reg, "expires", func(context.Context, bookedEvent) error { return waybill.Snooze(time.Second) },
			waybill.Options{ExpiresAfter: time.Second})
		waybill.On(reg, "withdrawn", func(context.Context, bookedEvent) error { return nil }, waybill.Options{Delay: time.Hour})
		var calls atomic.Int64
		waybill.OnMany(reg, "many", func(context.Context, []bookedEvent) error {
			if calls.Add(1) == 1 {
				return waybill.RetryAfter(time.Millisecond)
			}
			return nil
		})
		st := db.Open(reg)
		for i := range events {
			if _, err := st.FireAll(t.Context(), waybill.Event{Name: "booked", Payload: fmt.Appendf(nil, `{"N":%d}`, i)}); err != nil {
				t.Fatal(err)
			}
		}
		if _, _, err := st.Cancel(t.Context(), store.Filter{Receiver: "withdrawn"}); err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() {
			options := bridge.Options{Poll: 50 * time.Millisecond, Logger: slog.New(slog.DiscardHandler)}
			if err := bridge.Run(ctx, st, local.New(), options); err != nil {
				t.Error(err)
			}
		})
		for !t.Failed() && db.Count("delivery") > 0 {
			time.Sleep(50 * time.Millisecond)
		}
		stop()
		running.Wait()
		if trace, err := replay.OfLane(t.Context(), st, waybill.DefaultLane, time.Time{}, time.Time{}); err != nil || trace.Missing != "" {
			t.Fatalf("%v, %+v", err, trace)
		}
		m, err := ops.Measure(t.Context(), st, nil, waybill.DefaultLane)
		lacksAdvice := func(r Receiver) bool { return r.Runs >= enoughRuns && r.Timeout == 0 }
		if all := questionOf(waybill.DefaultLane, m, reg, time.Time{}).receivers; err != nil || slices.ContainsFunc(all, lacksAdvice) {
			t.Errorf("%v, %+v", err, all)
		}
	})
}
