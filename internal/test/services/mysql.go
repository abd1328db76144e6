package services

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

// MySQL creates an empty database for this test and returns its mysql:// URL. At the end of the test it ends the
// database's sessions and drops it.
func MySQL(t testing.TB) string {
	t.Helper()
	server, name := env(t, "WAYBILL_TEST_MYSQL"), fresh()
	mysqlOnce.Do(func() { dropAbandonedMySQL(t, server) })
	MySQLExec(t, server, "CREATE DATABASE "+name)
	t.Cleanup(func() { dropMySQL(t, server, name) })
	u, _ := url.Parse(server) // MySQLExec has parsed it
	u.Path = "/" + name
	return u.String()
}

// MigrateMySQL creates Waybill's tables unless they exist.
func MigrateMySQL(t testing.TB, database, namespace string) {
	t.Helper()
	MySQLExec(t, database, schema.Script(schema.MySQL(namespace).Steps(0)))
}

// MySQLUser creates a user with all privileges in a database of [MySQL], and returns its name and its URL.
func MySQLUser(t testing.TB, database string) (name, address string) {
	t.Helper()
	name, password := fresh(), rand.Text()
	MySQLExec(t, database, fmt.Sprintf("CREATE USER %s IDENTIFIED BY '%s'; GRANT ALL ON * TO %[1]s", name, password))
	t.Cleanup(func() { MySQLExec(t, database, "DROP USER "+name) })
	u, _ := url.Parse(database) // MySQLExec has parsed it
	u.User = url.UserPassword(name, password)
	return name, u.String()
}

// MySQLConfig returns the driver's settings for a URL, without its options.
func MySQLConfig(t testing.TB, database string) *mysql.Config {
	t.Helper()
	u, err := url.Parse(database)
	if err != nil || u.Scheme != "mysql" {
		t.Fatal("WAYBILL_TEST_MYSQL is not a mysql:// URL")
	}
	config := mysql.NewConfig()
	config.Net, config.Addr, config.DBName = "tcp", u.Host, strings.TrimPrefix(u.Path, "/")
	config.User = u.User.Username()
	config.Passwd, _ = u.User.Password()
	config.Logger = &mysql.NopLogger{}
	return config
}

// MySQLDSN returns the driver's DSN for a URL, with options such as "parseTime=true".
func MySQLDSN(t testing.TB, database string, options ...string) string {
	t.Helper()
	return MySQLConfig(t, database).FormatDSN() + "?" + strings.Join(options, "&")
}

// MySQLDialer returns the option Configure of a store. In a bubble, its connections work in simulated time.
func MySQLDialer(t testing.TB) func(*mysql.Config) error {
	if !bubble.Inside(t) {
		return func(*mysql.Config) error { return nil }
	}
	network, server := networkOf(t), env(t, "WAYBILL_TEST_MYSQL")
	isBlocked := func(thread uint32) bool { return waitsForRow(t, server, thread) }
	return func(config *mysql.Config) error {
		config.TLS, config.TLSConfig = nil, "" // a link must read the packets
		config.DialFunc = func(ctx context.Context, _, address string) (net.Conn, error) {
			return network.dial(ctx, address, newMySQLProtocol(isBlocked))
		}
		return nil
	}
}

// MySQLPool returns an application's pool, with options such as "parseTime=true". The end of the test closes it.
func MySQLPool(t testing.TB, database string, options ...string) *sql.DB {
	t.Helper()
	config, err := mysql.ParseDSN(MySQLDSN(t, database, options...))
	if err == nil {
		config.Logger = &mysql.NopLogger{}
		err = MySQLDialer(t)(config)
	}
	if err != nil {
		t.Fatal(err)
	}
	pool := openMySQL(t, config)
	t.Cleanup(func() { pool.Close() })
	return pool
}

func openMySQL(t testing.TB, config *mysql.Config) *sql.DB {
	t.Helper()
	connector, err := mysql.NewConnector(config)
	if err != nil {
		t.Fatal(err)
	}
	return sql.OpenDB(connector)
}

// MySQLExec runs statements on a connection of their own, on the wall clock.
func MySQLExec(t testing.TB, database, statements string) {
	t.Helper()
	withMySQL(t, database, func(ctx context.Context, db *sql.DB) error {
		_, err := db.ExecContext(ctx, statements)
		return err
	})
}

func withMySQL(t testing.TB, database string, f func(context.Context, *sql.DB) error) {
	t.Helper()
	var err error
	bubble.Outside(t, func() {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		config := MySQLConfig(t, database)
		config.MultiStatements = true
		db := openMySQL(t, config)
		defer db.Close()
		err = f(ctx, db)
	})
	if err != nil {
		t.Fatalf("run SQL on MySQL (make services starts one): %v", err)
	}
}

// waitsForRow reports whether a session waits for the lock of a row. It does not use information_schema.innodb_trx,
// because that is not refreshed while other tests keep reading it.
func waitsForRow(t testing.TB, server string, thread uint32) bool {
	var status string
	withMySQL(t, server, func(ctx context.Context, db *sql.DB) error {
		return db.QueryRowContext(ctx, "SHOW ENGINE INNODB STATUS").Scan(new(string), new(string), &status)
	})
	return showsWaitForRow(status, thread)
}

// waitForServersTable matches the wait for a table in which the server keeps its dictionary or its statistics.
var waitForServersTable = regexp.MustCompile("TO BE GRANTED:\n.* table `(SYS_[A-Z_]+` |mysql`\\.)")

// showsWaitForRow leaves out the server's own tables, which every ALTER TABLE locks for a moment. Their holder belongs
// to another test, so a link would never learn that it has finished.
func showsWaitForRow(status string, thread uint32) bool {
	_, status, _ = strings.Cut(status, "LIST OF TRANSACTIONS FOR EACH SESSION")
	for transaction := range strings.SplitSeq(status, "---TRANSACTION") {
		if strings.Contains(transaction, fmt.Sprintf(" thread id %d,", thread)) {
			return strings.Contains(transaction, "\nLOCK WAIT") && !waitForServersTable.MatchString(transaction)
		}
	}
	return false
}

// MySQLWaits reports whether a session of a database waits for the lock of a row.
func MySQLWaits(t testing.TB, database string) bool {
	var threads []uint32
	withMySQL(t, database, func(ctx context.Context, db *sql.DB) error {
		ids, err := schema.QueryOf(ctx, db)("SELECT id FROM " + MySQLSessions + " WHERE db = DATABASE() AND info IS NOT NULL")
		for _, id := range ids {
			thread, _ := strconv.ParseUint(id, 10, 32)
			threads = append(threads, uint32(thread))
		}
		return err
	})
	return slices.ContainsFunc(threads, func(thread uint32) bool { return waitsForRow(t, database, thread) })
}

// MySQLSessions is the table of sessions. In MySQL, that of information_schema fails while any statement has an emoji.
const MySQLSessions = "/*!80022 performance_schema.processlist */ /*M! information_schema.processlist */"

// dropMySQL first ends the sessions, because an open transaction would block it.
func dropMySQL(t testing.TB, server, name string) {
	withMySQL(t, server, func(ctx context.Context, db *sql.DB) error {
		if err := endMySQLSessions(ctx, db, name); err != nil {
			return err
		}
		_, err := db.ExecContext(ctx, "DROP DATABASE IF EXISTS "+name)
		return err
	})
}

// endMySQLSessions returns when the sessions of a database are gone, along with their transactions and locks.
func endMySQLSessions(ctx context.Context, db *sql.DB, name string) error {
	for ; ; time.Sleep(time.Millisecond) {
		sessions, err := schema.QueryOf(ctx, db)("SELECT id FROM " + MySQLSessions + " WHERE db = '" + name + "'")
		if err != nil || len(sessions) == 0 {
			return err
		}
		for _, id := range sessions {
			_, _ = db.ExecContext(ctx, "KILL "+id) // it may have ended
		}
	}
}

var mysqlOnce sync.Once

// dropAbandonedMySQL drops the databases of killed tests.
func dropAbandonedMySQL(t testing.TB, server string) {
	var names []string
	withMySQL(t, server, func(ctx context.Context, db *sql.DB) (err error) {
		names, err = schema.QueryOf(ctx, db)("SHOW DATABASES")
		return err
	})
	for _, name := range names {
		if abandoned(prefix, name, started) {
			dropMySQL(t, server, name)
		}
	}
}
