//go:build system || soak

package cli

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// onOwnPostgres returns a bundle with one event, in a server that the test may change.
func onOwnPostgres(t *testing.T, settings ...string) (*testBundle, *services.Server) {
	t.Parallel()
	bubble.WallClock(t)
	server := services.OwnPostgres(t)
	server.Exec(settings...)
	server.Stop()
	server.Start()
	b := setup(t, "receivers:\n  - {key: mail, event: a, exec: ['true']}\n")
	b.store, b.backend = server.URL, "river:"
	b.succeeds("migrate")
	b.succeeds("fire", "a", "--payload", "{}")
	return b, server
}

func TestCommandsThatOnlyReadNeedNoWrites(t *testing.T) {
	b, server := onOwnPostgres(t)
	standby, _ := services.OwnStandby(t, server)
	role, reader := services.PostgresRole(t, server.URL)
	server.Exec(`GRANT USAGE ON SCHEMA waybill, public TO `+role, `GRANT SELECT ON ALL TABLES IN SCHEMA waybill, public TO `+role,
		`ALTER ROLE `+role+` SET default_transaction_read_only = on`)
	reads := func(url, cause string) {
		t.Helper()
		b.store = url
		for _, line := range []string{"list", "show 1", "show event 1", "processes", "errors", "running", "limit", "schedules", "incoming"} {
			b.succeeds(strings.Fields(line)...)
		}
		status := b.succeeds("status", "--json").out
		if strings.Contains(status, "writes_refused") != (cause != "") || !strings.Contains(status, cause) {
			t.Errorf("want the cause %q:\n%s", cause, status)
		}
		b.fails(1, []string{"accepts no writes"}, "fire", "a", "--payload", "{}")
		b.fails(1, []string{"accepts no writes"}, "run")
		b.fails(1, []string{"read-only"}, "cancel", "1")
	}
	reads(reader, "")
	reads(standby.URL, "")

	// A standby cannot show whether the primary accepts writes, so nothing advises to promote it.
	server.Exec(`UPDATE waybill.delivery SET available_at = now() - interval '10 minutes', due_at = now() - interval '10 minutes'`)
	poll.Until(t, "the standby has the old delivery", func() bool { return strings.Contains(b.run("status").out, "connected to a standby") })
	if status := b.run("status", "--json").out; !strings.Contains(status, "no_relay") || strings.Contains(status, "promote") {
		t.Errorf("on the standby:\n%s", status)
	}

	b.store = reader
	server.Exec(`REVOKE SELECT ON pg_prepared_xacts, pg_db_role_setting FROM PUBLIC`)
	b.says(b.run("status", "--json").out, "no_relay")
	server.Exec(`GRANT SELECT ON pg_prepared_xacts, pg_db_role_setting TO PUBLIC`,
		`ALTER ROLE `+role+` SET default_transaction_read_only = off`, `ALTER SYSTEM SET default_transaction_read_only = on`)
	server.Stop()
	server.Start()
	reads(server.URL, "default_transaction_read_only")
	server.Exec(`BEGIN READ WRITE; ALTER DATABASE postgres SET default_transaction_read_only = on; COMMIT`)
	b.store = reader // its role accepts writes
	b.says(b.run("status", "--json").out, "no_relay")
	server.Exec(`BEGIN READ WRITE; ALTER DATABASE postgres RESET default_transaction_read_only; COMMIT`)
	server.Exec(`ALTER SYSTEM RESET default_transaction_read_only`) // the role is dropped at the end
	server.Stop()
	server.Start()
}

// sampleLongAgo writes the samples that a relay would have written in the last ten minutes.
const sampleLongAgo = `
INSERT INTO waybill.tally (minute, receiver)
SELECT date_trunc('minute', now()) - n * interval '1 minute', '' FROM generate_series(1, 10) AS n`

// awaitOldTransaction returns the command that the status advises.
func (b *testBundle) awaitOldTransaction(text string) string {
	b.t.Helper()
	var status string
	poll.Until(b.t, text, func() bool { status = b.run("status").out; return strings.Contains(status, text) })
	return regexp.MustCompile(`(SELECT|ROLLBACK) .*;`).FindString(status)
}

func (b *testBundle) awaitNoOldTransaction() {
	b.t.Helper()
	poll.Until(b.t, "the end of the problem", func() bool { return !strings.Contains(b.run("status", "--json").out, "old_transaction") })
}

// psql runs advised SQL.
func psql(t testing.TB, statement, url string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "psql", "-X", "-d", url, "-c", statement).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", statement, err, out)
	}
	return string(out)
}

func TestStatusNamesAPreparedTransaction(t *testing.T) {
	b, server := onOwnPostgres(t, `ALTER SYSTEM SET max_prepared_transactions = 1`)
	server.Exec(`BEGIN; SELECT pg_current_xact_id(); PREPARE TRANSACTION 'ann''s $1, pid 1'`)
	// Its time cannot be changed, so a view hides that of PostgreSQL.
	server.Exec(`ALTER DATABASE postgres SET search_path = public, pg_catalog`, `CREATE VIEW public.pg_prepared_xacts AS
		SELECT transaction, gid, database, prepared - interval '10 minutes' AS prepared FROM pg_catalog.pg_prepared_xacts`)
	psql(t, b.awaitOldTransaction("a prepared transaction"), b.store)
	b.awaitNoOldTransaction()
}

func TestStatusNamesAReplicaThatKeepsDeadRows(t *testing.T) {
	for _, slot := range []string{"", "reports"} {
		t.Run("slot "+slot, func(t *testing.T) {
			b, server := onOwnPostgres(t, `ALTER SYSTEM SET hot_standby_feedback = on`, `ALTER SYSTEM SET wal_receiver_status_interval = 1`,
				`ALTER SYSTEM SET primary_slot_name = '`+slot+`'`, `SELECT pg_create_physical_replication_slot('reports')`)
			role, reader := services.PostgresRole(t, server.URL)
			server.Exec(`GRANT USAGE ON SCHEMA waybill, public TO `+role, `GRANT SELECT ON ALL TABLES IN SCHEMA waybill, public TO `+role)
			b.store = reader
			standby, _ := services.OwnStandby(t, server)
			report, err := services.Pool(t, standby.URL).Begin(t.Context())
			if err == nil {
				defer report.Rollback(t.Context())
				_, err = report.Exec(t.Context(), `SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT 'the report'`)
			}
			if err != nil {
				t.Fatal(err)
			}
			server.Exec(sampleLongAgo)
			b.says(psql(t, b.awaitOldTransaction("a replica"), standby.URL), "the report")
			if err := report.Rollback(t.Context()); err != nil {
				t.Fatal(err)
			}
			b.awaitNoOldTransaction() // although the replica still sends feedback, and the samples are old
			if slot != "" {
				standby.Stop()
				server.Exec(`DELETE FROM waybill.tally`, sampleLongAgo)
				drop := b.awaitOldTransaction("an unused replication slot")
				b.says(psql(t, drop, services.Migrated(t)), "(0 rows)") // in another store, it doesn't even look for the slot
				psql(t, drop, server.URL)
				b.awaitNoOldTransaction()
			}
		})
	}
}

// The feedback of a replica only repeats the oldest open change of the primary.
func TestStatusBlamesNoReplicaForAnotherDatabase(t *testing.T) {
	b, server := onOwnPostgres(t, `ALTER SYSTEM SET hot_standby_feedback = on`, `ALTER SYSTEM SET wal_receiver_status_interval = 1`)
	services.OwnStandby(t, server)
	server.Exec(`CREATE DATABASE other`)
	other, err := services.Pool(t, strings.Replace(server.URL, "/postgres?", "/other?", 1)).Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer other.Rollback(t.Context())
	var id string
	if err := other.QueryRow(t.Context(), `SELECT pg_current_xact_id()::text`).Scan(&id); err != nil {
		t.Fatal(err)
	}
	server.Exec(sampleLongAgo)
	pool := services.Pool(t, server.URL)
	poll.Until(t, "the feedback has that transaction", func() (has bool) {
		const feedback = `SELECT EXISTS (SELECT FROM pg_stat_replication WHERE backend_xmin::text = $1)`
		return pool.QueryRow(t.Context(), feedback, id).Scan(&has) == nil && has
	})
	if status := b.run("status").out; strings.Contains(status, "a replica") {
		t.Error(status)
	}
}

func TestResumeEndsThePauseOfRiver(t *testing.T) {
	b, server := onOwnPostgres(t)
	// This is what QueuePause writes.
	server.Exec(`INSERT INTO river_queue (name, updated_at, paused_at) VALUES ('waybill-default', now(), now())`)
	_, stop := b.start("run")
	defer stop()
	var status string
	poll.Until(t, "the status names the pause", func() bool { status = b.run("status").out; return strings.Contains(status, "by River") })
	b.says(status, "bridge resume default")
	b.succeeds("resume", "default")
	poll.Until(t, "the delivery", func() bool { return strings.Contains(b.run("list").out, "succeeded") })
}
