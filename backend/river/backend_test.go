package river_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	riverqueue "github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"

	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestConformance(t *testing.T) {
	t.Parallel()
	shared := services.Postgres(t)
	var schemas atomic.Int64
	backendtest.Run(t, func(t *testing.T, setup backendtest.Setup) backendtest.Harness {
		schema := fmt.Sprintf("case_%d", schemas.Add(1))
		if !setup.Restarts || !soak {
			return harness(t, setup, shared, schema)
		}
		server := services.OwnPostgres(t)
		h := harness(t, setup, server.URL, schema)
		h.Restart = func(t *testing.T) {
			server.Kill()
			server.Start()
			exec(t, server.URL, "TRUNCATE "+schema+".river_job")
		}
		return h
	})
}

func harness(t *testing.T, setup backendtest.Setup, databaseURL, schema string) backendtest.Harness {
	t.Helper()
	proxy := fault.NewProxy(t, address(t, databaseURL))
	pool := connect(t, through(t, databaseURL, proxy.Addr()))
	opts := river.Options{Schema: schema, Logger: setup.Log}
	migrate(t, pool, opts)
	b := open(t, pool, opts)
	return backendtest.Harness{
		Backend:        b,
		Queue:          queue,
		FIFO:           true,
		ReportsNotSent: true,
		Inject: func(t *testing.T, body []byte) {
			client, err := riverqueue.NewClient(riverpgxv5.New(pool), &riverqueue.Config{Schema: schema})
			if err != nil {
				t.Fatal(err)
			}
			if !json.Valid(body) { // the column holds JSON only
				body, _ = json.Marshal(strings.ReplaceAll(string(body), "\x00", ""))
			}
			if _, err := client.Insert(t.Context(), job{"waybill.delivery", body}, &riverqueue.InsertOpts{Queue: queue}); err != nil {
				t.Fatal(err)
			}
		},
		Foreign: func(t *testing.T, n int) (kept func() int) {
			exec(t, databaseURL, fmt.Sprintf(`INSERT INTO %s.river_job (args, kind, max_attempts, queue, scheduled_at)
				SELECT '{}', 'report', 1, '%s', now() - interval '1 minute' FROM generate_series(1, %d)`, schema, queue, n))
			return func() (n int) {
				sql := "SELECT count(*) FROM " + schema + ".river_job WHERE kind = 'report' AND state = 'available' AND attempt = 0"
				if err := pool.QueryRow(t.Context(), sql).Scan(&n); err != nil {
					t.Fatal(err)
				}
				return n
			}
		},
		Reject: func(t *testing.T, deliveryID int64) (heal func()) {
			exec(t, databaseURL, fmt.Sprintf(`ALTER TABLE %s.river_job ADD CONSTRAINT rejected CHECK (args->>'delivery_id' <> '%d') NOT VALID`, schema, deliveryID))
			return func() { exec(t, databaseURL, "ALTER TABLE "+schema+".river_job DROP CONSTRAINT rejected") }
		},
		Process: databaseURL + " " + schema,
		Transaction: func(t *testing.T, f func(tx any) error) error {
			return pgx.BeginFunc(t.Context(), pool, func(tx pgx.Tx) error { return f(tx) })
		},
		Hang: func(*testing.T) (release func()) {
			if !soak {
				b.SetCloseTimeout(300 * time.Millisecond)
			}
			proxy.Hold()
			return proxy.Restore
		},
		Restart: func(t *testing.T) { // a soak kills a real server
			proxy.Cut()
			exec(t, databaseURL, "TRUNCATE "+schema+".river_job")
			proxy.Restore()
		},
		Down: func(*testing.T) (up func()) {
			proxy.Cut()
			return proxy.Restore
		},
	}
}

// job is a job of any kind.
type job struct {
	kind string
	args json.RawMessage
}

func (j job) Kind() string                 { return j.kind }
func (j job) MarshalJSON() ([]byte, error) { return j.args, nil }

// exec runs a statement on its own connection, without the proxy.
func exec(t testing.TB, databaseURL, sql string) {
	t.Helper()
	ctx := context.Background() // it may be a cleanup
	conn, err := pgx.Connect(ctx, databaseURL)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(ctx)
	if _, err := conn.Exec(ctx, sql); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
}

func TestDepth(t *testing.T) {
	t.Parallel()
	b := setup(t)
	batch := messages(1, 4)
	batch[2].ClaimedAt = batch[2].ClaimedAt.Add(-10 * time.Minute)
	b.enqueue(t, batch)
	b.exec(t, "UPDATE river_job SET scheduled_at = now() + interval '1 hour' WHERE id = 1") // job 1 is not ready
	if err := b.Enqueue(t.Context(), "other", messages(1, 7)); err != nil {
		t.Fatal(err)
	}
	depth, err := b.Depth(t.Context(), queue)
	if err != nil {
		t.Fatal(err)
	}
	if *depth.Ready != 3 || *depth.Running != 0 {
		t.Errorf("%d jobs are ready and %d running, want 3 and 0", *depth.Ready, *depth.Running)
	}
	if *depth.Oldest < 10*time.Minute || *depth.Oldest > 15*time.Minute {
		t.Errorf("the oldest job has waited %s, want 10m", *depth.Oldest)
	}
}

func TestDepthLimit(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.exec(t, "DROP INDEX river_job_args_index, river_job_metadata_index, river_job_kind") // for a faster insert
	b.exec(t, `INSERT INTO river_job (args, kind, max_attempts, queue)
		SELECT '{}', 'waybill.delivery', 1, 'waybill-mail' FROM generate_series(1, 100010)`)
	depth, err := b.Depth(t.Context(), queue)
	if err != nil || *depth.Ready != 100_000 {
		t.Errorf("depth %+v, %v", depth, err)
	}
}

func TestDepthWithForeignJobs(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.enqueue(t, messages(1, 3))
	for _, ready := range []int{3, 2} {
		if depth, err := b.Depth(t.Context(), queue); err != nil || *depth.Ready != ready || depth.Foreign != (ready == 2) {
			t.Errorf("with %d own jobs of 3: depth %+v, %v", ready, depth, err)
		}
		b.exec(t, "UPDATE river_job SET kind = 'report' WHERE id = 1")
	}
}
