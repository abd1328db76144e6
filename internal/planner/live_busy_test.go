package planner

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
)

// The lanes of a database share the ids of its history, so gaps in those make a small lane as costly as a busy one.
func TestABusyLaneGetsAdviceForItsTimeout(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{
			Key: "mail", Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil },
			Options: waybill.Options{Lease: 4 * time.Minute, Timeout: time.Hour},
		})
		st, now := db.Open(reg), time.Now()
		column, digest := ", target_digest", stores.Pick(db, map[string]string{"postgres": ", ''", "sqlite": ", x''", "mysql": ""})
		if digest == "" {
			column = ""
		}
		override := stores.Pick(db, map[string]string{"postgres": "OVERRIDING SYSTEM VALUE", "sqlite": "", "mysql": ""})
		add := func(id string, ago, run time.Duration, from string) {
			db.Exec(fmt.Sprintf(`INSERT INTO #history (id, delivery_id, event_id, receiver, target, outcome, attempts, starts,
				max_attempts, claimed_by, due_at, enqueued_at, taken_at, ended_at%s) %s
				SELECT %s, %[3]s, 1, 'mail', '', 'succeeded', 1, 1, 20, '', %s, %[4]s, %[4]s, %s%s %s`,
				column, override, id, db.Time(now.Add(-ago)), db.Time(now.Add(run-ago)), digest, from))
		}
		advised := func(declared *waybill.Registry, since time.Time) (Receiver, string) {
			m, err := ops.Measure(t.Context(), st, nil, waybill.DefaultLane)
			if err != nil {
				t.Fatal(err)
			}
			trace, err := replay.OfLane(t.Context(), st, waybill.DefaultLane, since, time.Time{})
			if err != nil {
				t.Fatal(err)
			}
			forecast := &Report{Receivers: questionOf(waybill.DefaultLane, m, declared, time.Time{}).receivers}
			r := Request{}.combine(forecast, &Replay{trace: trace}).Receivers[0]
			return r, strings.Join(r.lines(), " ")
		}
		add("1", 72*time.Hour, 200*time.Second, "")
		add("500000", time.Hour, time.Second, "")
		for n := 1; n < 10_000; n *= 2 {
			add(fmt.Sprint("id + ", n), time.Hour, time.Second, "FROM #history WHERE id > 1")
		}
		if _, got := advised(reg, time.Time{}); !strings.Contains(got, "Use a Timeout of 10m") {
			t.Errorf("after a replay of the whole week: %s", got)
		}
		since := now.Add(-2 * time.Hour)
		if r, got := advised(reg, since); r.Lease != 240 || r.Timeout != 3600 || !strings.Contains(got, "Timeout of at least 30s") {
			t.Errorf("after a replay of two hours: %+v: %s", r, got)
		}
		if r, got := advised(waybill.NewRegistry("shop"), since); r.Timeout != 0 || !strings.Contains(got, "Timeout of at least 30s") {
			t.Errorf("without declarations: %+v: %s", r, got)
		}
	})
}
