package postgres

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/engine/ready"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// asRole returns a store for a new role with the documented grants.
func (b *testBundle) asRole(reg *waybill.Registry) (name string, st *Store) {
	b.Helper()
	name, url := services.PostgresRole(b, b.pool.Config().ConnString())
	run(b, b.pool, fmt.Sprintf(`GRANT USAGE ON SCHEMA waybill TO %[1]s; GRANT USAGE ON ALL SEQUENCES IN SCHEMA waybill TO %[1]s;
		GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA waybill TO %[1]s`, name))
	st, err := Open(b.Context(), newPool(b, url, 6), reg)
	if err != nil {
		b.Fatal(err)
	}
	return name, st
}

// problemOf returns the text and the fix of a problem in the status, or "".
func problemOf(t *testing.T, st store.Store, kind string) string {
	t.Helper()
	report, err := ops.Status(t.Context(), st, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, problem := range report.Problems {
		if problem.Kind == kind {
			return problem.Text + "\n" + problem.Fix
		}
	}
	return ""
}

func TestRowSecurityIsNamed(t *testing.T) {
	t.Parallel()
	b, ctx := setup(t, 2), t.Context()
	name, st := b.asRole(orders())
	other, _ := services.PostgresRole(t, b.pool.Config().ConnString())
	const none, conditional = "has no policy for role ROLE", "policy p of table TABLE can hide rows from role ROLE"
	for _, c := range []struct{ table, policies, want string }{
		{"event", ``, none},
		{"delivery", ``, none},
		{"history", `CREATE POLICY p ON T FOR SELECT USING (true)`, none},
		{"event", `CREATE POLICY p ON T TO ` + other + ` USING (true)`, none},
		{"event", `CREATE POLICY p ON T WITH CHECK (true)`, none},
		{"event", `CREATE POLICY p ON T USING (name = current_setting('app.tenant', true))`, conditional},
		{"delivery", `CREATE POLICY p ON T USING (true) WITH CHECK (false)`, conditional},
		{"event", `CREATE POLICY q ON T USING (true); CREATE POLICY p ON T AS RESTRICTIVE USING (false)`, conditional},
		{"event", `CREATE POLICY p ON T USING (true)`, ""},
		{"delivery", `CREATE POLICY p ON T USING (false); CREATE POLICY q ON T TO ` + name + ` USING (true)`, ""},
		{"event", `ALTER TABLE T OWNER TO ` + name, ""},
		{"event", `ALTER TABLE T FORCE ROW LEVEL SECURITY`, none},
	} {
		table := "waybill." + c.table
		expand := strings.NewReplacer(" T ", " "+table+" ", "TABLE can", c.table+" can", "ROLE", name).Replace
		run(t, b.pool, expand(`ALTER TABLE T ENABLE ROW LEVEL SECURITY; `+c.policies))
		err := st.Check(ready.As(ctx, ready.Relay|ready.Worker))
		if (err == nil) != (c.want == "") || errors.As(err, new(ready.Missing)) != (c.want == none) || ready.IsBusy(err) != (c.want == conditional) {
			t.Errorf("%s %s: the check returns %v", table, c.policies, err)
		}
		for who, text := range map[string]string{
			"check": fmt.Sprint(err), "status of the role": problemOf(t, st, "row_security"), "status of the owner": problemOf(t, b.store, "row_security"),
		} {
			if !strings.Contains(text, expand(c.want)) || c.want == "" && strings.Contains(text, "security") {
				t.Errorf("%s %s: the %s has %q, want %q", table, c.policies, who, text, expand(c.want))
			}
		}
		if err != nil {
			_, remedy, _ := strings.Cut(err.Error(), "run as the owner: ")
			run(t, b.pool, remedy)
			if err := st.Check(ready.As(ctx, ready.Relay|ready.Worker)); err != nil {
				t.Errorf("after %s: %v", remedy, err)
			}
		}
		run(t, b.pool, expand(`DROP POLICY IF EXISTS p ON T ; DROP POLICY IF EXISTS q ON T ; DROP POLICY IF EXISTS waybill_ROLE ON T ;
			ALTER TABLE T DISABLE ROW LEVEL SECURITY`))
	}
	run(t, b.pool, `ALTER TABLE waybill.event OWNER TO CURRENT_USER; ALTER TABLE waybill.version ENABLE ROW LEVEL SECURITY`)
	if err := st.Check(ctx); err == nil || !strings.Contains(err.Error(), "table version has no policy") {
		t.Errorf("with a hidden version the check returns %v", err)
	}
}

// Row-level security begins while the process runs, so the check at its start cannot help.
func TestHiddenEventsFailNoDelivery(t *testing.T) {
	t.Parallel()
	b := setup(t, 2)
	var ran atomic.Int64
	reg := waybill.NewRegistry()
	reg.Add(waybill.Receiver{Key: "mail", Event: "*", Run: func(context.Context, *waybill.Delivery) error { ran.Add(1); return nil }})
	_, st := b.asRole(reg)
	logger, log := logtest.New()
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error)
	go func() { stopped <- bridge.Run(ctx, st, local.New(), bridge.Options{Logger: logger}) }()
	defer func() { stop(); <-stopped }()
	b.fire(1)
	b.until("the first delivery", func() bool { return ran.Load() == 1 })

	run(t, b.pool, `ALTER TABLE waybill.event ENABLE ROW LEVEL SECURITY`)
	b.fire(5)
	b.until("five rows that name the reason", func() bool {
		return ran.Load() > 1 || len(log.Lines("failed for good")) > 0 ||
			count(t, b.pool, `SELECT count(*) FROM waybill.delivery WHERE last_error LIKE '%row-level security%'`) == 5
	})
	run(t, b.pool, `ALTER TABLE waybill.event DISABLE ROW LEVEL SECURITY`)
	b.until("all deliveries, long before their delay ends", func() bool { return ran.Load() == 6 })
}

func TestHiddenDeliveriesDoNotCountAsSettled(t *testing.T) {
	t.Parallel()
	b, ctx := setup(t, 2), t.Context()
	_, st := b.asRole(orders())
	b.fire(3)
	run(t, b.pool, `ALTER TABLE waybill.delivery ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON waybill.delivery FOR INSERT WITH CHECK (true)`)
	st.SetClockOffset(48 * time.Hour)
	_, pruned := st.Prune(ctx, store.PruneRequest{Keep: time.Hour})
	_, replayed := st.Replay(ctx, "mail", store.EventFilter{})
	for _, err := range []error{pruned, replayed} {
		if err == nil || !strings.Contains(err.Error(), "table delivery has no policy") {
			t.Errorf("got %v, want an error that names the table", err)
		}
	}
	if events := count(t, b.pool, `SELECT count(*) FROM waybill.event`); events != 3 {
		t.Errorf("%d of 3 owed events are left", events)
	}
}

func TestMissingStandbyIsNamed(t *testing.T) {
	t.Parallel()
	server := services.OwnPostgres(t)
	b, ctx := &testBundle{T: t, pool: newPool(t, server.URL, 2)}, t.Context() // with synchronous_commit off
	migrate(t, b.pool)
	run(t, b.pool, `CREATE ROLE shop LOGIN PASSWORD 'shop'; GRANT USAGE ON SCHEMA waybill TO shop; GRANT ALL ON ALL TABLES IN SCHEMA waybill TO shop`)
	config, err := pgxpool.ParseConfig("postgres://shop:shop@" + server.Addr + "/postgres?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	pool := newPoolOf(t, config)
	st, err := Open(ctx, pool, orders(), Options{Timeout: time.Minute, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	awaitNamed := func(setting string) {
		t.Helper()
		b.until("the check to name "+setting, func() bool {
			err := bridge.Check(ctx, st, local.New())
			return ready.IsBusy(err) && strings.Contains(err.Error(), setting)
		})
		b.until("status to name it", func() bool { return strings.Contains(problemOf(t, st, "no_standby"), setting) })
		b.until("takes not to blame their rows", func() bool { return !record.Works(ctx, st) })
	}
	awaitReady := func() {
		t.Helper()
		b.until("the check to pass", func() bool {
			return bridge.Check(ctx, st, local.New()) == nil && problemOf(t, st, "no_standby") == "" && record.Works(ctx, st)
		})
	}

	server.Exec(`ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (db2, WalReceiver)'`, `SELECT pg_reload_conf()`)
	awaitNamed("ANY 1 (db2, WalReceiver)")
	if err := b.open(b.pool).Check(ready.As(ctx, ready.Worker)); err != nil {
		t.Errorf("commits that do not wait for standbys: %v", err)
	}
	standby, _ := services.OwnStandby(t, server)
	awaitReady()

	// The standby stays connected, but does not confirm.
	standby.Exec(`SELECT pg_wal_replay_pause()`)
	committed := make(chan error)
	go func() {
		_, err := pool.Exec(ctx, `BEGIN; SET LOCAL synchronous_commit = remote_apply; INSERT INTO waybill.version VALUES ('x'); COMMIT`)
		committed <- err
	}()
	awaitNamed("db2")
	standby.Exec(`SELECT pg_wal_replay_resume()`)
	if err := <-committed; err != nil {
		t.Error(err)
	}
	awaitReady()
}
