// Package stores runs a test on each kind of database.
//
// To add a database, write a function like [Postgres] and add it to [Kinds]. A test with its own SQL for each
// database then fails in [Pick] until it has the new text.
package stores

import (
	"database/sql"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

// Kind is a kind of database.
type Kind struct {
	Name string // of its subtests
	New  func(testing.TB, ...Options) *Database
}

// Kinds returns the databases that tests run on. In a short run, as in `make test`, a server's New skips the test.
func Kinds() []Kind {
	return []Kind{
		{Name: "postgres", New: Postgres},
		{Name: "sqlite", New: SQLite},
		{Name: "mysql", New: MySQL},
	}
}

// Each runs a parallel subtest in simulated time on an empty database of each kind.
func Each(t *testing.T, test func(*testing.T, *Database), opts ...Options) {
	t.Helper()
	for _, kind := range Kinds() {
		bubble.Run(t, kind.Name, func(t *testing.T) { test(t, kind.New(t, opts...)) })
	}
}

// EachServer is [Each] without SQLite, for tests in which several transactions write at a time.
func EachServer(t *testing.T, test func(*testing.T, *Database), opts ...Options) {
	t.Helper()
	for _, kind := range Kinds() {
		if kind.Name != "sqlite" {
			bubble.Run(t, kind.Name, func(t *testing.T) { test(t, kind.New(t, opts...)) })
		}
	}
}

// EachOnWallClock is [Each] for system tests.
func EachOnWallClock(t *testing.T, test func(*testing.T, *Database), opts ...Options) {
	t.Helper()
	for _, kind := range Kinds() {
		t.Run(kind.Name, func(t *testing.T) {
			t.Parallel()
			test(t, kind.New(t, opts...))
		})
	}
}

// Options are optional properties of a database and its stores.
type Options struct {
	Namespace string // defaults to "waybill"
	// Shared allows several stores, and other processes. Without it, SQLite is in memory.
	Shared bool
	// Conns is for tests whose calls must overlap. PostgreSQL's pool gets this size, and a store on a shared
	// SQLite file is no longer limited to one connection.
	Conns int
	// Timeout limits each call. It defaults to the store's own limit in simulated time, and otherwise to a minute.
	Timeout time.Duration
	Logger  *slog.Logger // defaults to no output

	Keep time.Duration
	// RealPolling is for tests of latency. Without it, MySQL only polls once a second in simulated time.
	RealPolling bool
}

// Store is a store whose clock a test can move.
type Store interface {
	store.Store
	SetClockOffset(time.Duration)
}

// Database has Waybill's tables, for one test alone. The end of the test closes its stores.
type Database struct {
	Options               // a change of Timeout or Logger applies to stores that are opened later
	Name    string        // of its kind
	Prefix  string        // of the tables, such as "waybill."
	Pool    *pgxpool.Pool // of the stores; nil unless the database is PostgreSQL

	t      testing.TB
	driver driver

	mu     sync.Mutex
	stores []Store
	offset time.Duration
}

// driver is the part of a [Database] that differs between the kinds.
type driver interface {
	open(*waybill.Registry) Store
	url() string
	sql() *sql.DB
	withTx(store.Store, *sql.Tx) store.Store
	timeLiteral(time.Time) string
}

func newDatabase(t testing.TB, name string, opts []Options) *Database {
	t.Helper()
	bubble.Require(t)
	db := &Database{t: t, Name: name}
	if len(opts) > 0 {
		db.Options = opts[0]
	}
	if db.Namespace == "" {
		db.Namespace = "waybill"
	}
	if db.Timeout == 0 && !bubble.Inside(t) {
		db.Timeout = time.Minute
	}
	if db.Logger == nil {
		db.Logger = slog.New(slog.DiscardHandler)
	}
	return db
}

// Open opens a store, as a process does at its start. Its clock has the offset of [Database.SetClockOffset].
func (db *Database) Open(reg *waybill.Registry) Store {
	db.t.Helper()
	db.mu.Lock()
	second := len(db.stores) > 0
	db.mu.Unlock()
	if second {
		db.requireShared()
	}
	st := db.driver.open(reg)
	db.mu.Lock()
	defer db.mu.Unlock()
	st.SetClockOffset(db.offset)
	db.stores = append(db.stores, st)
	return st
}

// URL returns the address for another process, or for the flag --store.
func (db *Database) URL() string {
	db.t.Helper()
	db.requireShared()
	return db.driver.url()
}

func (db *Database) requireShared() {
	db.t.Helper()
	if !db.Shared {
		db.t.Fatal("the database is for one store: set stores.Options.Shared")
	}
}

// SetClockOffset moves the clocks of all stores, including those that are opened later.
func (db *Database) SetClockOffset(offset time.Duration) {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.offset = offset
	for _, st := range db.stores {
		st.SetClockOffset(offset)
	}
}

// Advance adds to the offset of the clocks. Only one goroutine may move them.
func (db *Database) Advance(by time.Duration) { db.SetClockOffset(db.offset + by) }

// SQL returns the application's connections. With SQLite, they are those of the first store.
func (db *Database) SQL() *sql.DB { return db.driver.sql() }

// Begin begins a transaction of the application, and returns a store inside it. st must be the first store.
func (db *Database) Begin(st store.Store) (store.Store, *sql.Tx) {
	db.t.Helper()
	tx, err := db.SQL().BeginTx(db.t.Context(), nil)
	db.check(err)
	return db.driver.withTx(st, tx), tx
}

// Exec runs a statement in which # is the prefix of the tables. Its parameters $1, $2 and so on must be in order.
func (db *Database) Exec(text string, args ...any) {
	db.t.Helper()
	if db.Name == "mysql" {
		text = asMySQL(text)
	}
	_, err := db.SQL().ExecContext(db.t.Context(), strings.ReplaceAll(text, "#", db.Prefix), args...)
	db.check(err)
}

// Count counts the rows of a table, which a condition can follow: "delivery WHERE attempts > 1".
func (db *Database) Count(from string) (n int) {
	db.t.Helper()
	db.check(db.SQL().QueryRowContext(db.t.Context(), "SELECT count(*) FROM "+db.Prefix+from).Scan(&n))
	return n
}

// Time returns the SQL for a time in a column of Waybill's tables.
func (db *Database) Time(at time.Time) string { return db.driver.timeLiteral(at) }

// Pick returns the value for the database's kind, and fails the test if there is none.
func Pick[T any](db *Database, byName map[string]T) T {
	db.t.Helper()
	value, ok := byName[db.Name]
	if !ok {
		db.t.Fatalf("the test has no case for %s: add one", db.Name)
	}
	return value
}

func (db *Database) check(err error) {
	db.t.Helper()
	if err != nil {
		db.t.Fatal(err)
	}
}
