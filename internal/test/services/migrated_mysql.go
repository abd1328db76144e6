package services

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

// Creating and dropping Waybill's tables takes longer than most tests, so MySQL keeps numbered databases too. A test
// reserves one with a named lock, and truncates only the tables that the previous test has written to. If the result
// doesn't have the fingerprint of a new database, because of an ALTER or a new migration, it is created again.

// MigratedMySQL returns the URL of a database with Waybill's empty tables in a namespace, for this test alone.
func MigratedMySQL(t testing.TB, namespace string) string {
	t.Helper()
	if !bubble.Inside(t) { // system tests leave more behind, such as the server's statistics about their database
		database := MySQL(t)
		MigrateMySQL(t, database, namespace)
		return database
	}
	server := env(t, "WAYBILL_TEST_MYSQL")
	d := &reusedMySQL{
		name: reserveMySQL(t, server, namespace), versions: namespace + "_version",
		script: schema.Script(schema.MySQL(namespace).Steps(0)),
	}
	withMySQL(t, server, func(ctx context.Context, db *sql.DB) error {
		if err := endMySQLSessions(ctx, db, d.name); err != nil {
			return err
		}
		if d.empty(ctx, db) != nil {
			return d.create(ctx, db)
		}
		return nil
	})
	u, _ := url.Parse(server) // withMySQL has parsed it
	u.Path = "/" + d.name
	return u.String()
}

// reserveMySQL returns the name of a database that no other test uses until this one ends. It may not exist yet.
func reserveMySQL(t testing.TB, server, namespace string) (name string) {
	var holder *sql.DB // its only connection holds the lock
	var err error
	bubble.Outside(t, func() {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		holder = openMySQL(t, MySQLConfig(t, server))
		for n, reserved := 1, false; !reserved && err == nil; n++ {
			name = fmt.Sprintf("waybill_reused_%.40s_%d", namespace, n)
			err = holder.QueryRowContext(ctx, "SELECT GET_LOCK('"+name+"', 0)").Scan(&reserved)
		}
	})
	t.Cleanup(func() { bubble.Outside(t, func() { holder.Close() }) })
	if err != nil {
		t.Fatalf("reserve a database in MySQL (make services starts one): %v", err)
	}
	return name
}

// reusedMySQL is a reserved database.
type reusedMySQL struct {
	name     string
	versions string // the only table that begins with rows
	script   string // creates its tables
}

func (d *reusedMySQL) create(ctx context.Context, db *sql.DB) error {
	if _, err := db.ExecContext(ctx, fmt.Sprintf(createMySQL, d.name)+d.script); err != nil {
		return err
	}
	fingerprint, err := d.fingerprint(ctx, db)
	if err == nil {
		_, err = db.ExecContext(ctx, "REPLACE INTO waybill_reused.state VALUES (?, ?, NOW())", d.name, fingerprint)
	}
	return err
}

const createMySQL = `
CREATE DATABASE IF NOT EXISTS waybill_reused;
CREATE TABLE IF NOT EXISTS waybill_reused.state (name VARCHAR(64) PRIMARY KEY, fingerprint CHAR(64), emptied_at DATETIME);
DROP DATABASE IF EXISTS %[1]s; CREATE DATABASE %[1]s; USE %[1]s;
`

// empty fails if the database is missing or can't be used again.
func (d *reusedMySQL) empty(ctx context.Context, db *sql.DB) error {
	if _, err := db.ExecContext(ctx, "USE "+d.name+"; /*!80003 SET information_schema_stats_expiry = 0 */"); err != nil {
		return err
	}
	tables, err := schema.QueryOf(ctx, db)(tablesOfMySQL)
	if err != nil {
		return err
	}
	for _, table := range tables {
		if err := d.emptyTable(ctx, db, table); err != nil {
			return err
		}
	}
	if _, err := db.ExecContext(ctx, "UPDATE waybill_reused.state SET emptied_at = NOW() WHERE name = DATABASE()"); err != nil {
		return err
	}
	got, err := d.fingerprint(ctx, db)
	const matching = "SELECT 1 FROM waybill_reused.state WHERE name = ? AND fingerprint = ?"
	return errors.Join(err, db.QueryRowContext(ctx, matching, d.name, got).Scan(new(int)))
}

const tablesOfMySQL = `SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE() ORDER BY 1`

// emptyTable also truncates a table whose rows were deleted, because their remains would change locks and plans.
func (d *reusedMySQL) emptyTable(ctx context.Context, db *sql.DB, table string) error {
	if !strings.Contains(d.script, " "+table+" (") { // a test has added it
		_, err := db.ExecContext(ctx, "DROP TABLE "+table)
		return err
	}
	var isUsed bool
	err := db.QueryRowContext(ctx, fmt.Sprintf(isUsedInMySQL, table)).Scan(&isUsed)
	if isUsed && table != d.versions {
		_, err = db.ExecContext(ctx, "TRUNCATE "+table)
	}
	return err
}

const isUsedInMySQL = `
SELECT COALESCE(auto_increment, 1) > 1 OR EXISTS (SELECT 1 FROM %[1]s)
    OR EXISTS (SELECT 1 FROM waybill_reused.state WHERE name = DATABASE() AND emptied_at <= update_time)
  FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name = '%[1]s'`

// fingerprint covers what a test can change besides rows.
func (d *reusedMySQL) fingerprint(ctx context.Context, db *sql.DB) (string, error) {
	state, stateErr := schema.QueryOf(ctx, db)(fmt.Sprintf(stateOfMySQL, d.versions))
	tables, err := schema.QueryOf(ctx, db)(tablesOfMySQL)
	for _, table := range tables {
		var definition string
		err = errors.Join(err, db.QueryRowContext(ctx, "SHOW CREATE TABLE "+table).Scan(new(string), &definition))
		state = append(state, definition)
	}
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, d.script, state))), errors.Join(stateErr, err)
}

const stateOfMySQL = `
SELECT CONCAT_WS(' ', @@collation_database,
    (SELECT count(*) FROM information_schema.triggers WHERE event_object_schema = DATABASE()),
    (SELECT count(*) FROM information_schema.routines WHERE routine_schema = DATABASE()),
    (SELECT GROUP_CONCAT(version ORDER BY version) FROM %s))`
