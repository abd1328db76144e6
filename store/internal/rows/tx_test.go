package rows_test

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

type conn interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

// named passes statements to an unexported field, as most hand-written wrappers do.
type named struct{ to conn }

func (n named) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	return n.to.ExecContext(ctx, query, args...)
}

func (n named) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	return n.to.QueryContext(ctx, query, args...)
}

// beside has a second field, which its statements don't go to.
type beside struct {
	named
	other conn
}

// committable looks like a transaction, whatever it wraps.
type committable struct{ beside }

func (committable) Commit() error   { return nil }
func (committable) Rollback() error { return nil }

// unit has a pool and a transaction at the same depth, as the transactions of ent and GoFrame do.
type unit struct {
	pool, tx conn
	self     *unit
}

func (*unit) Commit() error { return nil }

func (u *unit) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	return u.tx.ExecContext(ctx, query, args...)
}

func (u *unit) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	return u.tx.QueryContext(ctx, query, args...)
}

// hidden keeps its connection where reflection can't see it.
type hidden func() conn

func (h hidden) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	return h().ExecContext(ctx, query, args...)
}

func (h hidden) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	return h().QueryContext(ctx, query, args...)
}

// wrappers returns values of many shapes whose statements all go to c.
func wrappers(c conn, pool *sql.DB) map[string]conn {
	cyclic := &unit{pool: pool, tx: c}
	cyclic.self = cyclic
	return map[string]conn{
		"no wrapper":               c,
		"an embedded field":        &struct{ conn }{c},
		"a named field":            named{c},
		"several layers":           &named{struct{ conn }{&named{c}}},
		"a Commit method":          committable{beside{named: named{c}}},
		"a pool in a second field": beside{named{c}, pool},
		"a pool at the same depth": named{&unit{pool: pool, tx: c}},
		"a cycle":                  cyclic,
	}
}

// MySQL's store keeps the state of a transaction by this pointer.
func TestSQLTxIsTheSameForEachWrapper(t *testing.T) {
	t.Parallel()
	tx := new(sql.Tx)
	all := wrappers(tx, new(sql.DB))
	all["another transaction in a second field"] = beside{named{tx}, new(sql.Tx)}
	for name, wrapper := range all {
		if got, err := rows.SQLTx(waybill.FromSQL(wrapper), "MySQL"); got != tx || err != nil {
			t.Errorf("%s: got %p, %v; want %p", name, got, err, tx)
		}
	}
}

func TestSQLTxDoesNotGuess(t *testing.T) {
	t.Parallel()
	tx := new(sql.Tx)
	for name, c := range map[string]struct {
		wrapper conn
		want    string
	}{
		"two transactions":  {&unit{pool: new(sql.Tx), tx: tx}, "cannot tell which transaction"},
		"a pool and a tx":   {beside{named{new(sql.DB)}, tx}, "cannot tell which transaction"},
		"a function":        {hidden(func() conn { return tx }), "cannot tell which transaction"},
		"nothing":           {nil, "the transaction is nil"},
		"a nil transaction": {(*sql.Tx)(nil), "the transaction is nil"},
		"a nil wrapper":     {(*unit)(nil), "the transaction is nil"},
		"a wrapper of nil":  {struct{ *sql.Tx }{}, "the transaction is nil"},
	} {
		got, err := rows.SQLTx(waybill.FromSQL(c.wrapper), "MySQL")
		if got != nil || !refuses(err, c.want) {
			t.Errorf("%s: got %p, %v; want %q", name, got, err, c.want)
		}
	}
}

// refuses reports whether err has a text, and doesn't lead away from the caller's transaction.
func refuses(err error, text string) bool {
	return err != nil && strings.Contains(err.Error(), text) && !strings.Contains(err.Error(), "FireNow")
}

var event = waybill.Event{Name: "order.placed", Payload: []byte("{}")}

// writeIn calls each kind of function that takes a transaction. If all succeed, there are two events and a batch.
func writeIn(ctx context.Context, st store.Store, tx waybill.Tx) map[string]error {
	var in store.Store
	switch st := st.(type) {
	case *postgres.Store:
		in = st.WithTx(tx)
	case *mysql.Store:
		in = st.WithTx(tx)
	case *sqlite.Store:
		in = st.WithTx(sqlite.TxFrom(waybill.WithTx(ctx, tx)))
	}
	errs := map[string]error{}
	var id int64
	id, errs["Fire"] = st.Fire(ctx, tx, event)
	_, errs["FireAll"] = in.FireAll(ctx, event)
	_, errs["Events"] = in.Events(ctx, store.EventFilter{})
	_, errs["batch.Start"] = batch.Start(ctx, st, tx, event, []int64{max(id, 1)})
	return errs
}

func TestWrappedTransactionCommitsAndRollsBack(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		st := db.Open(waybill.NewRegistry("shop"))
		for name := range wrappers(nil, nil) {
			for commits, end := range []func(*sql.Tx) error{(*sql.Tx).Rollback, (*sql.Tx).Commit} {
				before := db.Count("event") + db.Count("batch")
				_, tx := db.Begin(st)
				for call, err := range writeIn(t.Context(), st, waybill.FromSQL(wrappers(tx, db.SQL())[name])) {
					if err != nil {
						t.Errorf("%s with %s: %v", call, name, err)
					}
				}
				if err := end(tx); err != nil {
					t.Fatal(err)
				}
				if got := db.Count("event") + db.Count("batch") - before; got != 3*commits {
					t.Errorf("%s: %d events and batches, want %d", name, got, 3*commits)
				}
			}
		}
	})
}

func TestWrappedPoolIsRefused(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		st, pool := db.Open(waybill.NewRegistry("shop")), db.SQL()
		_, ended := db.Begin(st)
		if err := ended.Rollback(); err != nil {
			t.Fatal(err)
		}
		all := wrappers(pool, pool)
		all["a function"] = hidden(func() conn { return pool })
		all["a transaction in a second field"] = beside{named{pool}, ended}
		all["a nil transaction in a second field"] = committable{beside{named{pool}, (*sql.Tx)(nil)}}
		for name, wrapper := range all {
			for call, err := range writeIn(t.Context(), st, waybill.FromSQL(wrapper)) {
				if !refuses(err, "pass the") {
					t.Errorf("%s with %s: %v", call, name, err)
				}
			}
		}
		if n := db.Count("event") + db.Count("batch"); n != 0 {
			t.Errorf("%d events and batches were written outside a transaction", n)
		}
	})
}

// The caller may have begun a transaction, and only forgotten to add it to the context.
func TestMissingTransactionIsRefused(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		for call, err := range writeIn(t.Context(), db.Open(waybill.NewRegistry("shop")), waybill.TxFrom(t.Context())) {
			if !errors.Is(err, store.ErrNoTx) || !refuses(err, "waybill.WithTx") {
				t.Errorf("%s: %v", call, err)
			}
		}
	})
}
