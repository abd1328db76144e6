//go:build system || soak

package e2e

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// The tests of firing from SQL and of subscriptions count postings. A producer numbers the postings of an account in
// the transaction that fires them. So a receiver must get the numbers 1, 2, 3 and so on, up to the one in table account.

const (
	postingsRecord = "POSTINGS_RECORD" // the environment variable with the path of the record
	postingsDriver = "POSTINGS_DRIVER" // with postingsSource, the arguments of sql.Open in a service, unless it uses pgx
	postingsSource = "POSTINGS_SOURCE"
	postingName    = "account.posted"
	accountsOfKind = 16
)

type posting struct {
	Account    string
	N          int
	RolledBack bool
}

// poster is one producer.
type poster struct {
	random *rand.Rand
	kind   string // of its accounts, which have names such as sql-3
	most   int    // postings in a transaction
	level  sql.IsolationLevel
}

// post fires postings in a transaction, and returns how many it has committed. It rolls one in five transactions back.
func (by poster) post(ctx context.Context, db *sql.DB, fire func(*sql.Tx, posting) error) (committed int, err error) {
	tx, err := db.BeginTx(ctx, &sql.TxOptions{Isolation: by.level})
	if err != nil {
		return 0, err
	}
	defer tx.Rollback()
	p := posting{Account: fmt.Sprint(by.kind, "-", by.random.IntN(accountsOfKind)), RolledBack: by.random.IntN(5) == 0}
	count := 1 + by.random.IntN(by.most)
	for range count {
		own := ` WHERE name = '` + p.Account + `'`
		if _, err := tx.ExecContext(ctx, `UPDATE account SET n = n + 1`+own); err != nil { // it locks the account
			return 0, err
		}
		if err := tx.QueryRowContext(ctx, `SELECT n FROM account`+own).Scan(&p.N); err != nil {
			return 0, err
		}
		if err := fire(tx, p); err != nil {
			return 0, err
		}
	}
	if p.RolledBack {
		return 0, tx.Rollback()
	}
	return count, tx.Commit()
}

// receive writes a posting to the record.
func (r *record) receive(ctx context.Context, p posting) error {
	d := waybill.DeliveryFrom(ctx)
	line := entry{Kind: succeeded, Receiver: d.Receiver, Key: p.Account, Event: d.Event.ID, N: p.N}
	if d.Target != "" && d.Target != p.Account {
		line.Receiver += " " + d.Target
	}
	if p.RolledBack {
		line.N = -p.N
	}
	if d.LostRuns > 0 {
		line.Kind = restarted
	}
	r.add(line)
	return nil
}

// postingsBundle has a store with the table account, and the record of the receivers.
type postingsBundle struct {
	*testBundle
	path     string  // of the record
	incoming string  // the name of the table
	owner    *sql.DB // with all rights
	producer *sql.DB // with only the two grants, and the rights for its own table
}

// setupPostings returns a bundle on postgres, pgbouncer, mysql or sqlite.
func setupPostings(t *testing.T, database string, kinds ...string) *postingsBundle {
	t.Helper()
	dir := t.TempDir()
	b := &postingsBundle{testBundle: &testBundle{T: t}, path: filepath.Join(dir, "record")}
	b.must(os.WriteFile(b.path, nil, 0o600))
	switch database {
	case "postgres", "pgbouncer":
		b.usePostgres(database == "pgbouncer")
	case "mysql":
		b.useMySQL()
	case "sqlite":
		b.useSQLite(filepath.Join(dir, "postings.db"))
	default:
		t.Fatalf("the test has no producer for %s: add one", database)
	}
	for _, kind := range kinds {
		for i := range accountsOfKind {
			b.exec(fmt.Sprintf(`INSERT INTO account VALUES ('%s-%d', 0)`, kind, i))
		}
	}
	b.env = append(b.env, "WAYBILL_STORE="+b.url, "WAYBILL_POLL=100ms", postingsRecord+"="+b.path)
	return b
}

const accountColumns = `(name varchar(50) PRIMARY KEY, n integer NOT NULL)`

func (b *postingsBundle) useSQLite(path string) {
	b.url, b.incoming = "sqlite:"+path, "waybill_incoming"
	b.run("bridge", "migrate", "--store", b.url)
	b.owner = b.connect("sqlite", path+"?_txlock=immediate&_pragma=busy_timeout(60000)&_pragma=synchronous(off)")
	b.owner.SetMaxOpenConns(1)
	b.producer = b.owner
	b.exec(`CREATE TABLE account ` + accountColumns)
}

func (b *postingsBundle) useMySQL() {
	b.url, b.incoming = services.MySQL(b.T), "waybill_incoming"
	b.run("bridge", "migrate", "--store", b.url)
	b.owner = services.MySQLPool(b.T, b.url, "multiStatements=true")
	b.exec(`CREATE TABLE account ` + accountColumns)
	user, userURL := services.MySQLUser(b.T, b.url)
	b.exec(fmt.Sprintf(`REVOKE ALL ON * FROM %[1]s;
		GRANT SELECT, UPDATE ON account TO %[1]s; GRANT INSERT ON waybill_incoming TO %[1]s`, user))
	b.producer = services.MySQLPool(b.T, userURL)
	b.env = []string{postingsDriver + "=mysql", postingsSource + "=" + services.MySQLDSN(b.T, b.url)}
}

func (b *postingsBundle) usePostgres(pooled bool) {
	b.url, b.incoming = services.Postgres(b.T), "waybill.incoming"
	b.run("bridge", "migrate", "--store", b.url)
	b.owner = b.connect("pgx", b.url)
	b.exec(`CREATE TABLE public.account ` + accountColumns)
	role, roleURL := services.PostgresRole(b.T, b.url)
	b.exec(fmt.Sprintf(`GRANT SELECT, UPDATE ON account TO %[1]s;
		GRANT USAGE ON SCHEMA waybill TO %[1]s; GRANT INSERT ON waybill.incoming TO %[1]s`, role))
	if pooled {
		b.url = services.OwnPgBouncer(b.T, b.url)
		u, err := url.Parse(services.OwnPgBouncer(b.T, roleURL))
		b.must(err)
		query := u.Query()
		query.Set("default_query_exec_mode", "exec")
		u.RawQuery = query.Encode()
		roleURL = u.String()
	}
	b.producer = b.connect("pgx", roleURL)
	b.producer.SetMaxIdleConns(producers)
}

func (b *postingsBundle) connect(driver, source string) *sql.DB {
	db, err := sql.Open(driver, source)
	b.must(err)
	b.Cleanup(func() { db.Close() })
	return db
}

func (b *postingsBundle) exec(statement string) {
	b.Helper()
	_, err := b.owner.ExecContext(b.Context(), statement)
	b.must(err)
}

// postFromSQL is post with the INSERT of a program in any language.
func (b *postingsBundle) postFromSQL(by poster) (int, error) {
	ctx := b.Context()
	const insert = `INSERT INTO %s (name, payload) VALUES ('%s', '%s')`
	return by.post(ctx, b.producer, func(tx *sql.Tx, p posting) error {
		payload, _ := json.Marshal(p) // cannot fail
		_, err := tx.ExecContext(ctx, fmt.Sprintf(insert, b.incoming, postingName, payload))
		return err
	})
}

// committed returns the last number of each account.
func (b *postingsBundle) committed() map[string]int {
	b.Helper()
	rows, err := b.owner.QueryContext(b.Context(), `SELECT name, n FROM account`)
	b.must(err)
	defer rows.Close()
	last := map[string]int{}
	for rows.Next() {
		var account string
		var n int
		b.must(rows.Scan(&account, &n))
		last[account] = n
	}
	b.must(rows.Err())
	return last
}

// awaitIdle waits until no incoming row, placeholder or delivery is left. It calls also between two looks.
func (b *postingsBundle) awaitIdle(also func()) {
	b.Helper()
	count := `SELECT (SELECT count(*) FROM ` + b.incoming + `) + (SELECT count(*) FROM ` +
		strings.Replace(b.incoming, "incoming", "delivery", 1) + `)`
	left := func() (n int) {
		also()
		b.must(b.owner.QueryRowContext(b.Context(), count).Scan(&n))
		return n
	}
	for n := left(); n > 0; n = left() {
		poll.Until(b.T, "fewer rows to be left", func() bool { return left() < n })
	}
}

// arrivals returns the numbers that each receiver got for each account, in their order. A delivery may run again after
// a lost run. That counts once.
func (b *postingsBundle) arrivals() map[keyOf][]int {
	b.Helper()
	entries, err := readRecord(b.path)
	b.must(err)
	numbers := map[keyOf][]int{}
	firstKind := map[deliveryOf]string{}
	for _, e := range entries {
		first, seen := firstKind[e.delivery()]
		if seen && (first == restarted || e.Kind == restarted) {
			continue
		}
		firstKind[e.delivery()] = e.Kind
		key := keyOf{e.Receiver, e.Key}
		numbers[key] = append(numbers[key], e.N)
	}
	return numbers
}

// expectation describes what a receiver must have got.
type expectation struct {
	ordered bool
	after   map[string]int // by account: postings up to this number may be missing, because they came before the receiver
}

// expect compares what arrived with what was committed, and returns the number of arrivals.
func (b *postingsBundle) expect(receivers map[string]expectation) (arrived int) {
	b.Helper()
	arrivals, committed := b.arrivals(), b.committed()
	for _, receiver := range slices.Sorted(maps.Keys(receivers)) {
		for account, last := range committed {
			got := arrivals[keyOf{receiver, account}]
			arrived += len(got)
			if !receivers[receiver].ordered {
				slices.Sort(got)
			}
			first := receivers[receiver].after[account] + 1
			if len(got) > 0 {
				first = max(1, min(first, slices.Min(got)))
			}
			var want []int
			for n := first; n <= last; n++ {
				want = append(want, n)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				b.Errorf("postings of %s at %s (-want +got):\n%s", account, receiver, diff)
			}
		}
	}
	return arrived
}
