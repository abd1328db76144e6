//go:build system || soak

package deploys

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"github.com/waybill-go/waybill/internal/test/services"
)

// tables are the service's own tables, from which the oracle gets all its facts.
type tables struct {
	t              *testing.T
	db             *sql.DB
	store, address string
	prefix         string // of Waybill's tables
	highest        int    // the number up to which the API fires events for each account
}

// newTables returns an empty database.
func newTables(t *testing.T, store string) *tables {
	d := &tables{t: t, store: store, prefix: "waybill_"}
	switch store {
	case "postgres":
		d.address, d.prefix = services.Postgres(t), "waybill."
		d.db = stdlib.OpenDBFromPool(services.Pool(t, d.address))
	case "mysql":
		address := services.MySQL(t)
		d.address, d.db = services.MySQLDSN(t, address), services.MySQLPool(t, address)
	case "sqlite":
		d.address = filepath.Join(dirInMemory(t), "shop.db")
		var err error
		d.db, err = sql.Open("sqlite", d.address+"?_pragma=busy_timeout(120000)")
		d.check(err)
	default:
		t.Fatalf("the test has no case for %s: add one", store)
	}
	t.Cleanup(func() { d.db.Close() })
	return d
}

// dirInMemory spares SQLite the waits for the disk, which the tests' servers don't have either.
func dirInMemory(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "waybill-deploys")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func (d *tables) create() {
	serial := map[string]string{"postgres": "serial", "mysql": "integer AUTO_INCREMENT", "sqlite": "integer"}[d.store]
	d.exec("CREATE TABLE account (id integer PRIMARY KEY, number integer)")
	d.exec("CREATE TABLE demand (highest integer, focus text)")
	d.exec("INSERT INTO demand VALUES (0, '')")
	d.exec("CREATE TABLE fired (id bigint PRIMARY KEY, account integer, number integer, name text, process integer)")
	d.exec("CREATE TABLE ran (position %s PRIMARY KEY, job integer, event bigint, receiver text, process integer)", serial)
	for account := range Accounts {
		d.exec("INSERT INTO account VALUES (%d, 0)", account)
	}
}

// demand lets the API fire n more events for each account. A steady rate would leave a slow machine with a backlog that
// it could never finish.
func (d *tables) demand(n int) {
	if highest := slices.Min(d.now().numbers) + n; highest > d.highest {
		d.highest = highest
		d.exec("UPDATE demand SET highest = %d", highest)
	}
}

// setFocus makes the API fire mostly that event, so that the short moments of a deploy have some.
func (d *tables) setFocus(event string) { d.exec("UPDATE demand SET focus = '%s'", event) }

// event is a row of the table fired.
type event struct {
	id              int64
	account, number int
	name            string
	process         int
}

// run is a row of the table ran.
type run struct {
	job      int
	event    int64
	receiver string
	process  int
}

func (d *tables) events() []event {
	return query(d, "SELECT id, account, number, name, process FROM fired ORDER BY number, account", func(e *event) []any {
		return []any{&e.id, &e.account, &e.number, &e.name, &e.process}
	})
}

// runs returns the runs in their order.
func (d *tables) runs() []run {
	return query(d, "SELECT job, event, receiver, process FROM ran ORDER BY position", func(r *run) []any {
		return []any{&r.job, &r.event, &r.receiver, &r.process}
	})
}

// A moment places events before or after something that the test did, without a clock. It has each account's newest
// committed number. The next number may have been on its way, so it is neither before nor after. A nil moment hasn't
// come yet.
type moment struct {
	numbers []int
	highest int // no event above it was on its way
}

func (d *tables) now() *moment {
	return &moment{query(d, "SELECT number FROM account ORDER BY id", one[int]), d.highest}
}

// before reports whether the event had committed by then.
func (e event) before(m *moment) bool { return m == nil || e.number <= m.numbers[e.account] }

// after reports whether the event was fired later.
func (e event) after(m *moment) bool {
	return m != nil && e.number > min(m.numbers[e.account]+1, m.highest)
}

// afterSQL is after as a condition on the table fired.
func (m *moment) afterSQL() string {
	text := "fired.number > 1 + CASE fired.account"
	for account, number := range m.numbers {
		text += fmt.Sprintf(" WHEN %d THEN %d", account, number)
	}
	return text + " END"
}

func (d *tables) count(from string, args ...any) int {
	return query(d, "SELECT count(*) FROM "+fmt.Sprintf(from, args...), one[int])[0]
}

func one[T any](value *T) []any { return []any{value} }

func query[T any](d *tables, text string, fields func(*T) []any) (all []T) {
	rows, err := d.db.Query(text)
	d.check(err)
	defer rows.Close()
	for rows.Next() {
		var row T
		d.check(rows.Scan(fields(&row)...))
		all = append(all, row)
	}
	d.check(rows.Err())
	return all
}

func (d *tables) exec(text string, args ...any) {
	_, err := d.db.Exec(fmt.Sprintf(text, args...))
	d.check(err)
}

func (d *tables) check(err error) {
	if err != nil {
		d.t.Fatal(err)
	}
}
