package services

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

// Creating and migrating a database takes longer than most tests. So the server keeps numbered databases, and a
// process reserves those that it needs with advisory locks. A test empties its database first, because the previous one
// may have been killed. The database's comment has a fingerprint of its tables. If a test has changed them, or if
// there is a new migration, the fingerprint differs and the database is created again.

// Migrated returns the URL of a database with Waybill's empty tables, for this test alone.
func Migrated(t testing.TB) string {
	t.Helper()
	return MigratedIn(t, "waybill")
}

// MigratedIn is [Migrated] for a namespace.
func MigratedIn(t testing.TB, namespace string) string {
	t.Helper()
	server := env(t, "WAYBILL_TEST_POSTGRES")
	kind, script := "waybill_reused_"+namespace, schema.Script(schema.Postgres(namespace).StepsWithSchema(0))
	if bubble.Inside(t) {
		kind, script = kind+"_bubble", simulateSQL+script+fmt.Sprintf(noAutovacuumSQL, namespace)
	}
	var d *reused
	bubble.Outside(t, func() { // the connections outlast the bubble
		d = reserve(t, server, kind)
		d.t, d.namespace, d.script = t, namespace, script
		if !d.empty() {
			d.create()
		}
	})
	t.Cleanup(func() {
		// After a slow write, pgx leaves a goroutine reading, which goleak would report. SyncConn ends it.
		bubble.Outside(t, func() {
			_ = d.conn.PgConn().SyncConn(context.Background())
			_ = d.admin.PgConn().SyncConn(context.Background())
		})
		idle.Lock()
		defer idle.Unlock()
		idle.byKind[kind] = append(idle.byKind[kind], d)
	})
	if bubble.Inside(t) {
		simulate(t, d.conn)
	} else {
		d.conn.Close(context.Background()) // system tests count and end sessions
	}
	return d.url
}

// Autovacuum follows the wall clock, so in simulated time it would change plans and take locks at random moments.
const noAutovacuumSQL = `;
DO $$ BEGIN
    EXECUTE (SELECT string_agg('ALTER TABLE ' || oid::regclass || ' SET (autovacuum_enabled = false)', ';')
               FROM pg_class WHERE relnamespace = '%s'::regnamespace AND relkind = 'r');
END $$`

func reserve(t testing.TB, server, kind string) *reused {
	idle.Lock()
	defer idle.Unlock()
	if free := idle.byKind[kind]; len(free) > 0 {
		idle.byKind[kind] = free[1:]
		return free[0]
	}
	admin := login(t, server)
	name := fmt.Sprintf("%s_%d", kind, selectValue[int](t, admin, reserveSQL, kind))
	return &reused{admin: admin, name: name, url: databaseURL(t, server, name)}
}

// idle has the databases that this process has reserved, and that no test uses, by their kind.
var idle = struct {
	sync.Mutex
	byKind map[string][]*reused
}{byKind: map[string][]*reused{}}

const reserveSQL = `SELECT n FROM generate_series(1, 500) AS n WHERE pg_try_advisory_lock(hashtext($1), n) LIMIT 1`

// reused is a reserved database.
type reused struct {
	t         testing.TB
	admin     *pgx.Conn // holds the lock until the process ends
	conn      *pgx.Conn // to the database itself
	name, url string
	namespace string
	script    string // creates its tables
}

func (d *reused) create() {
	execute(d.t, d.admin, "DROP DATABASE IF EXISTS "+d.name+" WITH (FORCE)")
	execute(d.t, d.admin, "CREATE DATABASE "+d.name+" TEMPLATE template0")
	d.conn = login(d.t, d.url)
	execute(d.t, d.conn, d.script)
	execute(d.t, d.admin, fmt.Sprintf("COMMENT ON DATABASE %s IS '%s'", d.name, d.fingerprint()))
}

// empty returns false if the database is missing or cannot be used again.
func (d *reused) empty() bool {
	want := selectValue[string](d.t, d.admin, commentSQL, d.name)
	if want == "" {
		return false
	}
	if d.conn == nil || d.conn.IsClosed() {
		d.conn = login(d.t, d.url)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := d.conn.Exec(ctx, fmt.Sprintf(emptySQL, d.namespace))
	return err == nil && d.fingerprint() == want
}

const commentSQL = `
SELECT COALESCE((SELECT description FROM pg_database JOIN pg_shdescription ON objoid = oid WHERE datname = $1), '')`

// emptySQL also removes the sessions, schemas and tables of the previous test. It fails if the versions are gone.
const emptySQL = `
SELECT pg_terminate_backend(pid) FROM pg_stat_get_activity(NULL)
 WHERE datid = (SELECT oid FROM pg_database WHERE datname = current_database()) AND pid <> pg_backend_pid();
SELECT FROM %[1]s.version;
DO $$
DECLARE
    names text;
BEGIN
    SELECT string_agg(oid::regnamespace::text, ', ') INTO names FROM pg_namespace
     WHERE nspname NOT IN ('%[1]s', 'bubble', 'information_schema') AND nspname NOT LIKE 'pg\_%%';
    EXECUTE 'DROP SCHEMA ' || names || ' CASCADE; CREATE SCHEMA public; GRANT USAGE ON SCHEMA public TO PUBLIC';

    SELECT string_agg(oid::regclass::text, ', ') FILTER (WHERE pg_relation_size(oid) > 0) INTO names FROM pg_class
     WHERE relnamespace = '%[1]s'::regnamespace AND relkind = 'r' AND relname <> 'version';
    IF names IS NOT NULL THEN
        EXECUTE 'TRUNCATE ' || names || ' CASCADE';
    END IF;
END $$;
SELECT setval(seqrelid, seqstart, false) FROM pg_sequence`

func (d *reused) fingerprint() string {
	state := selectValue[string](d.t, d.conn, fmt.Sprintf(stateSQL, d.namespace))
	return fmt.Sprintf("%x", sha256.Sum256([]byte(d.script+state)))
}

// stateSQL describes what a test can change besides rows. Each change of a row gives it another xmin, and the ids of
// PostgreSQL's own objects end at 16383. Statistics count, because they change plans.
const stateSQL = `
SELECT concat(
    ARRAY(SELECT (oid, relname, relacl, reloptions, relhasrules, relrowsecurity, relpersistence, relreplident)
            FROM pg_class WHERE oid > 16383 ORDER BY oid),
    ARRAY(SELECT xmin FROM pg_attribute WHERE attrelid > 16383 ORDER BY attrelid, attnum),
    ARRAY(SELECT xmin FROM pg_constraint WHERE oid > 16383 ORDER BY oid),
    ARRAY(SELECT xmin FROM pg_trigger ORDER BY oid),
    ARRAY(SELECT xmin FROM pg_proc WHERE oid > 16383 ORDER BY oid),
    ARRAY(SELECT xmin FROM pg_sequence ORDER BY seqrelid),
    ARRAY(SELECT xmin FROM pg_publication ORDER BY oid),
    ARRAY(SELECT xmin FROM pg_namespace WHERE nspname = '%[1]s'),
    ARRAY(SELECT starelid FROM pg_statistic WHERE starelid > 16383),
    ARRAY(SELECT setconfig::text FROM pg_db_role_setting JOIN pg_database ON oid = setdatabase
           WHERE datname = current_database()),
    ARRAY(SELECT version::text FROM %[1]s.version AS version ORDER BY 1))`
