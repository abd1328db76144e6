//go:build soak

package postgres

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/web"
)

// BenchmarkAtScale measures what operators do, with 10 million settled and 1 million owed
// deliveries, of which 300,000 are later unavailable and then snoozed. It needs 6 GB on the server's disk:
//
//	go test -tags soak -run '^$' -bench AtScale -v -timeout 1h ./store/postgres
func BenchmarkAtScale(b *testing.B) {
	url := services.Postgres(b)
	pool := newPool(b, url, 1)
	migrate(b, pool)
	fillScale(b, pool)
	measureScale(b, url)
}

const (
	scaleEvents  = 5_500_000 // with two deliveries each
	scaleSettled = 5_000_000
	scaleStep    = 250_000
)

func fillScale(b *testing.B, pool *pgxpool.Pool) {
	b.Helper()
	for first := 1; first <= scaleEvents; first += scaleStep {
		run(b, pool, fillScaleSQL, first, first+scaleStep-1, scaleEvents, scaleSettled)
	}
	run(b, pool, fillScaleTallySQL)
	run(b, pool, "VACUUM (ANALYZE) waybill.event, waybill.delivery, waybill.history, waybill.tally")
}

// fillScaleSQL adds events with two deliveries each, $1 to $2, as if they had been fired over
// 30 days. One receiver is rare, and few deliveries have failed.
const fillScaleSQL = `
WITH fired AS MATERIALIZED (
    SELECT i AS id, now() - (1 - i / $3::float8) * interval '30 days' AS at FROM generate_series($1::bigint, $2::bigint) AS i
), events AS (
    INSERT INTO waybill.event (id, name, version, payload, recorded_at)
    SELECT id, CASE WHEN id % 3 = 0 THEN 'order.paid' ELSE 'order.placed' END, 1,
           json_build_object('id', id, 'total', id % 1000, 'email', 'customer' || id || '@example.org', 'note', repeat('x', 200)), at
      FROM fired ORDER BY id
), planned AS (
    SELECT 2 * id + n AS delivery_id, fired.*,
           CASE WHEN n = 0 THEN 'search' WHEN id % 50000 = 7 THEN 'rare' WHEN id % 5 < 3 THEN 'mail' ELSE 'crm' END AS receiver,
           n = 1 AND id % 500 = 1 AS failed
      FROM fired, generate_series(0, 1) AS n
), owed AS (
    INSERT INTO waybill.delivery (id, event_id, receiver, target_digest, attempts, starts, max_attempts, available_at, due_at, last_error)
    SELECT delivery_id, id, receiver, sha256(''), (id % 20 = 0)::integer, (id % 20 = 0)::integer, 20, at, at,
           CASE WHEN id % 20 = 0 THEN 'POST https://crm.example.org/hook: connection refused' ELSE '' END
      FROM planned WHERE id > $4::bigint ORDER BY delivery_id
)
INSERT INTO waybill.history (delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts, max_attempts,
       due_at, claimed_by, claimed_at, enqueued_at, taken_at, ended_at, answer, error)
SELECT delivery_id, id, receiver, '', sha256(''), CASE WHEN failed THEN 'failed' ELSE 'succeeded' END, 1, 1, 20,
       at, 'worker-1:4711:0123456789ab', at, at, at, at + interval '1 second', CASE WHEN failed THEN '500 Internal Server Error' ELSE '200 OK' END,
       CASE WHEN failed THEN 'POST https://crm.example.org/hook: 500 Internal Server Error' ELSE '' END
  FROM planned WHERE id <= $4::bigint ORDER BY delivery_id`

const fillScaleTallySQL = `
INSERT INTO waybill.tally (minute, receiver, succeeded, owed, bytes)
SELECT date_trunc('minute', now()) - make_interval(mins => m), receiver,
       CASE WHEN receiver = '' THEN 0 ELSE 100 END, CASE WHEN receiver <> '' THEN 1000 END, CASE WHEN receiver = '' THEN 1000000 END
  FROM generate_series(0, 7 * 1440) AS m, unnest(ARRAY['', 'crm', 'mail', 'rare', 'search']) AS receiver`

// measureScale logs the median of 11 calls, because PostgreSQL can keep a worse plan after 5. The
// time of the server's process is more exact on a busy machine, so nothing runs in parallel.
func measureScale(b *testing.B, url string) {
	config := newPool(b, url, 1).Config()
	config.ConnConfig.RuntimeParams["max_parallel_workers_per_gather"] = "0"
	pool := newPoolOf(b, config)
	s := newPlanStore(b, pool, "search", "mail", "crm", "rare", "new")
	ctx := b.Context()
	now, err := s.Now(ctx)
	if err != nil {
		b.Fatal(err)
	}
	pid := count(b, pool, "SELECT pg_backend_pid()")
	measure := func(name string, call func() (int, error)) {
		b.Helper()
		var took, used []time.Duration
		rows, readBefore := 0, rowsRead(b, pool)
		for range 11 {
			began, before := time.Now(), serverTime(pid)
			n, err := call()
			if err != nil {
				b.Fatalf("%s: %v", name, err)
			}
			took, used, rows = append(took, time.Since(began)), append(used, serverTime(pid)-before), n
		}
		slices.Sort(took)
		slices.Sort(used)
		b.Logf("%-44s %8d rows %8d read %8.1f ms %8.1f ms of the server's time",
			name, rows, (rowsRead(b, pool)-readBefore)/11, ms(took[5]), ms(used[5]))
	}
	measurePages := func(backlog string, paths ...string) {
		for _, path := range paths {
			measure("page /"+path+" "+backlog, func() (int, error) { return 1, getUncached(s, path) })
		}
	}

	status := func() (int, error) {
		report, err := ops.Status(ctx, s, nil)
		if err != nil {
			return 0, err
		}
		return len(report.Receivers), nil
	}
	measure("status", status)
	measure("counts", func() (int, error) { found, err := s.Counts(ctx); return len(found), err })
	measure("tallies of an hour", func() (int, error) { found, err := s.Tallies(ctx, now.Add(-time.Hour)); return len(found), err })
	measure("database", func() (int, error) { _, err := s.Database(ctx); return 1, err })
	measure("sample", func() (int, error) {
		run(b, pool, "DELETE FROM waybill.tally WHERE minute > now() - interval '2 minutes'")
		return 1, s.Sample(ctx)
	})

	for _, c := range []struct {
		name   string
		filter store.Filter
	}{
		{"list", store.Filter{}},
		{"list succeeded", store.Filter{Status: waybill.Succeeded}},
		{"list succeeded of a rare receiver", store.Filter{Status: waybill.Succeeded, Receiver: "rare"}},
		{"list a rare receiver", store.Filter{Receiver: "rare"}},
		{"list an unknown receiver", store.Filter{Receiver: "unknown"}},
		{"list an unknown target", store.Filter{Target: "unknown"}},
		{"list an event's name", store.Filter{Event: "order.paid"}},
		{"list an unknown event's name", store.Filter{Event: "unknown"}},
		{"list a page far back", store.Filter{Status: waybill.Succeeded, Before: 2_000_000}},
		{"list failed", store.Filter{Status: waybill.Failed}},
		{"list failed of a receiver without any", store.Filter{Status: waybill.Failed, Receiver: "rare"}},
		{"list failed since an hour", store.Filter{Status: waybill.Failed, Since: now.Add(-time.Hour)}},
		{"list an error", store.Filter{Error: "refused"}},
		{"list an unknown error", store.Filter{Error: "unknown"}},
		{"list since an hour", store.Filter{Since: now.Add(-time.Hour)}},
		{"list a rare receiver since an hour", store.Filter{Receiver: "rare", Since: now.Add(-time.Hour)}},
		{"list succeeded since 4 days", store.Filter{Status: waybill.Succeeded, Since: now.Add(-4 * 24 * time.Hour)}},
		{"list rare and succeeded since 4 days", store.Filter{Receiver: "rare", Status: waybill.Succeeded, Since: now.Add(-4 * 24 * time.Hour)}},
		{"list rare and succeeded since 30 days", store.Filter{Receiver: "rare", Status: waybill.Succeeded, Since: now.Add(-month)}},
		{"list pending of a rare receiver", store.Filter{Status: waybill.Pending, Receiver: "rare"}},
		{"list running", store.Filter{Status: waybill.Running}},
		{"list the deliveries of an event", store.Filter{Events: []int64{1_234_567}}},
		{"list ids", store.Filter{IDs: []int64{1_234_567, 10_500_000}}},
	} {
		measure(c.name, func() (int, error) { found, err := s.Deliveries(ctx, c.filter); return len(found), err })
	}
	measure("match failed", func() (int, error) {
		return s.Matching(ctx, store.CountRequest{Filter: store.Filter{Status: waybill.Failed}})
	})
	measure("match pending", func() (int, error) {
		return s.Matching(ctx, store.CountRequest{Filter: store.Filter{Status: waybill.Pending}})
	})
	measure("match succeeded since 4 days", func() (int, error) {
		return s.Matching(ctx, store.CountRequest{Filter: store.Filter{Status: waybill.Succeeded, Since: now.Add(-4 * 24 * time.Hour)}})
	})
	measure("errors", func() (int, error) { found, err := s.Errors(ctx, now.Add(-month), time.Time{}); return len(found), err })
	measure("history of a delivery", func() (int, error) {
		found, err := s.History(ctx, store.HistoryFilter{Delivery: 1_234_567})
		return len(found), err
	})
	measure("history of a rare receiver", func() (int, error) {
		found, err := s.History(ctx, store.HistoryFilter{Receivers: []string{"rare"}})
		return len(found), err
	})
	measure("events since an hour", func() (int, error) {
		found, err := s.Events(ctx, store.EventFilter{Since: now.Add(-time.Hour)})
		return len(found), err
	})
	measure("find a value in 100,000 payloads", func() (int, error) {
		found, err := s.FindEvents(ctx, store.Search{Path: []string{"email"}, Value: "customer5450000@example.org"})
		return len(found), err
	})
	measure("retry 1,000 failed", func() (int, error) { return s.Retry(ctx, store.Filter{Limit: 1000}) })
	after := int64(0)
	measure("prune 1,000 events", func() (int, error) {
		pruned, err := s.Prune(ctx, store.PruneRequest{Keep: 20 * 24 * time.Hour, After: after})
		after = pruned.Next
		return int(pruned.Events + pruned.Attempts), err
	})
	measurePages("", "", "deliveries", "deliveries?q=status:failed", "deliveries?q=receiver:crm+since:1h", "delivery/9234568",
		"event/4617284", "errors", "sizing", "sizing/default")

	for _, kind := range []store.Deferral{store.Unavailable, store.Snoozed} {
		deferAll(b, pool, "mail", kind)
		run(b, pool, "VACUUM (ANALYZE) waybill.delivery, waybill.history")
		measure("status with "+string(kind)+" rows", status)
		measurePages("with "+string(kind)+" rows", "", "receiver?name=mail", "deliveries", "errors")
	}

	run(b, pool, "DELETE FROM waybill.delivery WHERE id % 1000 > 0")
	run(b, pool, "VACUUM waybill.delivery")
	measure("status without a backlog", status)
	measurePages("without a backlog", "")
}

// getUncached asks a new dashboard, because an older one would answer from its memory.
func getUncached(s *Store, path string) error {
	dashboard, err := web.New(web.Config{Store: s, Who: func(*http.Request) (web.User, bool) { return web.User{Role: web.Administer, Payloads: true}, true }})
	if err != nil {
		return err
	}
	answer := httptest.NewRecorder()
	dashboard.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "http://localhost/"+path, nil))
	if answer.Code != http.StatusOK {
		return fmt.Errorf("status %d: %s", answer.Code, answer.Body)
	}
	return nil
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// deferAll gives each delivery of a receiver a deferred run that ended 10 minutes ago.
func deferAll(t testing.TB, pool *pgxpool.Pool, receiver string, kind store.Deferral) {
	t.Helper()
	run(t, pool, `
WITH deferred AS (
    UPDATE waybill.delivery
       SET last_error = $2::text, deferred_as = $2::text, available_at = now() + interval '40 minutes',
           taken_at = now() - interval '10 minutes', deferred_at = now() - interval '10 minutes',
           snoozed_until = CASE WHEN $2::text = 'snoozed' THEN now() + interval '40 minutes' END
     WHERE receiver = $1::text RETURNING *)
INSERT INTO waybill.history (delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts, max_attempts,
       due_at, claimed_by, claimed_at, enqueued_at, taken_at, ended_at, answer, error, deferred_as)
SELECT id, event_id, receiver, target, target_digest, 'deferred', attempts, starts, max_attempts,
       due_at, 'worker', taken_at, taken_at, taken_at, deferred_at, '', last_error, deferred_as
  FROM deferred`, receiver, string(kind))
}

// rowsRead returns how many rows and index entries of deliveries and attempts the pool's one session has read.
func rowsRead(t testing.TB, pool *pgxpool.Pool) int {
	t.Helper()
	flushCounters(t, pool)
	const tables = ` WHERE schemaname = 'waybill' AND relname IN ('delivery', 'history')`
	return count(t, pool, `SELECT ((SELECT sum(seq_tup_read) FROM pg_stat_user_tables`+tables+`)
	                             + (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes`+tables+`))::bigint`)
}
