package incidents

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/status/problem"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

// moveTo replaces the SQLite file by a PostgreSQL, without relays and workers.
func (s *Shop) moveTo(url string) {
	pool, err := pgxpool.New(s.t.Context(), url)
	s.must(err)
	s.t.Cleanup(pool.Close)
	_, err = postgres.Migrate(s.t.Context(), pool)
	s.must(err)
	s.program, err = postgres.New(pool, s.Registry())
	s.must(err)
	s.URL, s.Operator = url, s.program
}

func (s *Shop) psql(statement string) { services.PostgresExec(s.t, s.URL, statement) }

// wantStandby changes the setting of the shop's own server, and waits until the status has seen that.
func (s *Shop) wantStandby(name string) {
	s.psql(`ALTER SYSTEM SET synchronous_standby_names = '` + name + `'`)
	s.psql(`SELECT pg_reload_conf()`)
	poll.Until(s.t, "the new setting", func() bool { return (len(s.Problems()) > 0) == (name != "") })
}

// ageTransactions makes the transactions of the application "report" ten minutes older, for all later sessions.
// The start of a transaction cannot be changed, so a view hides that of PostgreSQL.
const ageTransactions = `
CREATE VIEW public.pg_stat_activity AS
SELECT datname, pid, usename, application_name, backend_type, backend_xid, backend_xmin, wait_event, state, state_change,
       xact_start - (application_name = 'report')::int * interval '10 minutes' AS xact_start
  FROM pg_catalog.pg_stat_activity;
DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET search_path = public, pg_catalog', current_database()); END $$`

var _ = register([]Incident{{
	Kind: problem.NoStandby, Cause: "it has never started", setups: nameless, ownServer: "postgres",
	begin: func(s *Shop) {
		s.moveTo(services.OwnPostgres(s.t).URL)
		s.fire(1)
		s.run(succeeded)
		s.wantStandby("db2")
	},
	repair: func(s *Shop) { s.wantStandby("") },
	Advice: []Advice{{Command: "SELECT", Shows: "sync_state"}},
}, {
	Kind: problem.WritesRefused, Cause: "a full disk", setups: nameless,
	begin: fireAgo(time.Minute, func(s *Shop) { s.relay.Queue.Refused = "database or disk is full (13)" }), repair: redeploy,
	Advice: []Advice{{Command: "status --watch", Shows: "disk is full"}},
}, {
	Kind: problem.HousekeepingFailing, Cause: "a trigger", setups: nameless,
	begin: func(s *Shop) {
		s.relay.Queue.Housekeeping = []store.HousekeepingFailure{
			{Job: "deleting old events", Since: s.now().Add(-time.Hour), Error: "event 7 has to stay: legal hold " + s.secret},
		}
	},
	repair: redeploy,
	Advice: []Advice{{Command: "status --watch", Shows: "legal hold"}},
}, {
	Kind: problem.RowSecurity, Cause: "a policy", setups: nameless, ownServer: "postgres",
	begin: func(s *Shop) {
		s.moveTo(services.Postgres(s.t))
		role, _ := services.PostgresRole(s.t, s.URL)
		s.psql(`GRANT USAGE ON SCHEMA waybill TO ` + role + `; GRANT ALL ON ALL TABLES IN SCHEMA waybill TO ` + role + `;
			ALTER TABLE waybill.event ENABLE ROW LEVEL SECURITY;
			CREATE POLICY tenant ON waybill.event AS RESTRICTIVE USING (false);
			CREATE POLICY "ann's $policy" ON waybill.event AS RESTRICTIVE TO ` + role + ` USING (false)`)
	},
	Advice: []Advice{{Command: "CREATE POLICY"}},
}, {
	Kind: problem.HiddenTables, Cause: "a twin", setups: nameless, ownServer: "postgres",
	begin: func(s *Shop) {
		s.moveTo(services.OwnPostgres(s.t).URL) // its role is named like the namespace
		s.psql(`CREATE TABLE public."ann's $users" (id int); CREATE TABLE waybill."ann's $users" (id int)`)
	},
	Advice: []Advice{{Command: "ALTER ROLE", Then: func(s *Shop) { s.moveTo(s.URL) }}}, // only new sessions get the new path
}, {
	Kind: problem.OldTransaction, Cause: "a report", setups: nameless, ownServer: "postgres",
	begin: func(s *Shop) {
		url := services.Postgres(s.t)
		services.PostgresExec(s.t, url, ageTransactions)
		s.moveTo(url)
		report, err := pgx.Connect(s.t.Context(), url)
		s.must(err)
		s.t.Cleanup(func() { report.Close(context.Background()) })
		_, err = report.Exec(s.t.Context(), `SET application_name = report; BEGIN; SELECT pg_current_xact_id()`)
		s.must(err)
	},
	Advice: []Advice{{Command: "SELECT pg_terminate_backend", Then: func(s *Shop) {
		poll.Until(s.t, "the end of the connection", func() bool { return len(s.Problems()) == 0 })
	}}},
}})
