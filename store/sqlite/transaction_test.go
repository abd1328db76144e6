package sqlite_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

// While another program holds the write lock, a call waits for its timeout and no longer.
func TestWaitForTheLockIsBounded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, path := newFile(t)
		const timeout = time.Second
		st := openFile(t, path, newRegistry(), sqlite.Options{Timeout: timeout})
		tx, err := openRaw(t, path).BeginTx(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer tx.Rollback()
		for name, call := range map[string]func() error{
			"the store's call":              func() error { _, err := claim(t.Context(), st, 1); return err },
			"the application's transaction": func() error { _, err := st.DB().BeginTx(t.Context(), nil); return err },
		} {
			began := time.Now()
			err := call()
			if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || took < timeout || !strings.Contains(err.Error(), path) {
				t.Errorf("%s ended with %v after %s, want an error that names the file after %s", name, err, took, timeout)
			}
		}
		if _, err := st.Lookup(t.Context(), []int64{1}); err != nil {
			t.Errorf("a reader waited for a writer: %v", err)
		}
		ended := make(chan error, 1)
		go func() { ended <- fire(t.Context(), openFile(t, path, newRegistry()), 1) }()
		if err := tx.Rollback(); err != nil {
			t.Fatal(err)
		}
		if err := <-ended; err != nil {
			t.Errorf("after the lock was free: %v", err)
		}
	})
}

// A call outside of the open transaction would wait for the lock that its caller holds.
func TestCallInsideATransactionEnds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, path := range []string{":memory:", filepath.Join(t.TempDir(), "waybill.db")} {
			st := openFile(t, path, newRegistry(), sqlite.Options{Timeout: time.Second})
			tx, err := st.DB().BeginTx(t.Context(), nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := claim(t.Context(), st, 1); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v, want the end of its time", err)
			}
			if _, err := claim(t.Context(), st.WithTx(tx), 1); err != nil {
				t.Errorf("inside the transaction: %v", err)
			}
			if err := tx.Commit(); err != nil {
				t.Fatal(err)
			}
			if err := fire(t.Context(), st, 1); err != nil {
				t.Errorf("after the transaction: %v", err)
			}
		}
	})
}

// An application can use connections of its own. What it fires shares the fate of its
// transaction.
func TestFireInAnotherPoolsTransaction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, path := newFile(t)
		db := openRaw(t, path)
		for _, end := range []func(*sql.Tx) error{(*sql.Tx).Rollback, (*sql.Tx).Commit} {
			tx, err := db.BeginTx(t.Context(), nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := st.Fire(t.Context(), waybill.FromSQL(tx), waybill.Event{Name: "fired", Payload: []byte(` {"n": 1} `)}); err != nil {
				t.Fatal(err)
			}
			if err := end(tx); err != nil {
				t.Fatal(err)
			}
		}
		if got := text(t, db, `SELECT group_concat(payload) || (SELECT count(*) FROM waybill_delivery) FROM waybill_event`); got != ` {"n": 1} 1` {
			t.Errorf("payloads and rows: got %q", got)
		}
		if _, err := st.Fire(t.Context(), nil, waybill.Event{Name: "fired", Payload: []byte(`{}`)}); err == nil {
			t.Error("fired without a transaction")
		}
	})
}

// SQLite only lets a deferred transaction wait for the write lock if it hasn't read anything yet.
func TestFireInADeferredTransactionWaitsForTheLock(t *testing.T) {
	t.Parallel()
	bubble.WallClock(t)
	st, path := newFile(t)
	db, err := sql.Open("sqlite", path+"?_pragma=busy_timeout(60000)")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	tx, err := db.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback()
	holder, err := st.DB().BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(100*time.Millisecond, func() { holder.Rollback() })
	if _, err := st.Fire(t.Context(), waybill.FromSQL(tx), waybill.Event{Name: "fired", Payload: []byte(`{}`)}); err != nil {
		t.Error(err)
	}
}

// SQLite rolls a transaction back by itself when the disk is full, for example. What follows
// would then be committed alone: an outcome, without anything that the run has written.
func TestNothingIsRecordedAfterTheTransactionHasEnded(t *testing.T) {
	t.Parallel()
	for name, statement := range map[string]string{
		"rolled back by SQLite": `INSERT OR ROLLBACK INTO stock VALUES (1)`,
		"ended by hand":         `ROLLBACK`,
		"committed by hand":     `COMMIT`,
	} {
		bubble.Run(t, name, func(t *testing.T) {
			st, path := newFile(t)
			if err := fire(t.Context(), st, 1); err != nil {
				t.Fatal(err)
			}
			db := openRaw(t, path)
			if _, err := db.ExecContext(t.Context(), `CREATE TABLE stock (n INTEGER UNIQUE); INSERT INTO stock VALUES (1)`); err != nil {
				t.Fatal(err)
			}
			messages, err := claim(t.Context(), st, 1)
			if err != nil {
				t.Fatal(err)
			}
			taken, err := st.Take(t.Context(), waybill.TakeRequest{Worker: "worker", Messages: messages})
			if err != nil {
				t.Fatal(err)
			}
			const want = "ended before its commit"
			err = st.Transaction(t.Context(), "*sql.Tx", func(ctx context.Context, tx any, in store.Store) error {
				_, _ = tx.(*sql.Tx).ExecContext(ctx, statement)
				if _, err := st.Fire(ctx, waybill.FromSQL(tx.(*sql.Tx)), waybill.Event{Name: "lost", Payload: []byte(`{}`)}); err == nil {
					t.Error("an event was fired")
				}
				_, err := in.Ack(ctx, []store.Ack{{Message: taken[0].Claim(), Status: waybill.Succeeded}})
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("the ack returned %v, want an error with %q", err, want)
				}
				return nil
			})
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("the transaction returned %v, want an error with %q", err, want)
			}
			if got := text(t, db, `SELECT status FROM waybill_delivery`); got != "claimed" {
				t.Errorf("the row is %s, want it still claimed", got)
			}
			if err := fire(t.Context(), st, 1); err != nil {
				t.Errorf("the next transaction: %v", err)
			}
		})
	}
}

// A call that is cut short has changed some of its rows. All of them are changed back, even
// if the caller ignores the error and commits.
func TestCallThatIsCutShortChangesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, _ := newFile(t)
		const rows = 2000
		if err := fire(t.Context(), st, rows); err != nil {
			t.Fatal(err)
		}
		for wait := 500 * time.Microsecond; ; wait *= 2 {
			var claimErr error
			err := st.Transaction(t.Context(), "", func(ctx context.Context, _ any, in store.Store) error {
				short, cancel := context.WithTimeout(ctx, wait)
				defer cancel()
				_, claimErr = claim(short, in, rows)
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			claimed := text(t, st.DB(), `SELECT count(*) FROM waybill_delivery WHERE status = 'claimed'`)
			if claimErr == nil {
				if claimed != fmt.Sprint(rows) {
					t.Errorf("%s rows are claimed, want all", claimed)
				}
				return
			}
			if claimed != "0" {
				t.Fatalf("%s rows are claimed after %s, want none", claimed, claimErr)
			}
		}
	})
}

// The receiver of a run has the store of its transaction, even if a type wraps it.
func TestStoreFrom(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st := openFile(t, ":memory:", newRegistry())
		err := st.Transaction(t.Context(), "", func(ctx context.Context, tx any, in store.Store) error {
			inside := sqlite.StoreFrom(port.WithStore(ctx, in))
			if _, err := inside.FireNow(ctx, waybill.Event{Name: "fired", Payload: []byte(`{}`)}); err != nil {
				return err
			}
			return errRollBack
		})
		if err != errRollBack {
			t.Errorf("got %v, want the function's own error", err)
		}
		if got := text(t, st.DB(), `SELECT count(*) FROM waybill_event`); got != "0" {
			t.Errorf("%s events are left of a transaction that was rolled back", got)
		}
		for _, wrapped := range []store.Store{struct{ *sqlite.Store }{st}, struct{ store.Store }{st}, &struct{ store.Store }{st}} {
			if got := sqlite.StoreFrom(port.WithStore(t.Context(), wrapped)); got != st {
				t.Errorf("got %p, want the store in a %T", got, wrapped)
			}
		}
		if got := sqlite.StoreFrom(t.Context()); got != nil {
			t.Errorf("got %p outside a receiver", got)
		}
	})
}

var errRollBack = errors.New("roll back")

// The targets function reads in the transaction of Fire.
func TestTxFrom(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		type parcel struct{}
		reg := waybill.NewRegistry("shop")
		waybill.Declare[parcel](reg, "parcel")
		waybill.OnEach(reg, "track", func(ctx context.Context, _ parcel) (targets []waybill.Target, err error) {
			var name string
			err = sqlite.TxFrom(ctx).QueryRowContext(ctx, `SELECT name FROM subscriber`).Scan(&name)
			return []waybill.Target{{Name: name}}, err
		}, func(context.Context, parcel, string) error { return nil })
		st := openFile(t, ":memory:", reg)
		tx, err := st.DB().BeginTx(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer tx.Rollback()
		if _, err := tx.ExecContext(t.Context(), `CREATE TABLE subscriber (name TEXT); INSERT INTO subscriber VALUES ('ada')`); err != nil {
			t.Fatal(err)
		}
		if _, err := st.Fire(t.Context(), waybill.FromSQL(tx), parcel{}); err != nil {
			t.Fatal(err)
		}
		if found, err := st.WithTx(tx).Deliveries(t.Context(), store.Filter{}); err != nil || len(found) != 1 || found[0].Target != "ada" {
			t.Errorf("deliveries %+v, error %v, want one to ada", found, err)
		}
	})
}

// sqlx and bun embed the transaction and the database in their own types.
func TestFireInWrappedTransaction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, _ := newFile(t)
		event := waybill.Event{Name: "order.placed", Payload: []byte("{}")}
		for _, end := range []func(*sql.Tx) error{(*sql.Tx).Commit, (*sql.Tx).Rollback} {
			tx, err := st.DB().BeginTx(t.Context(), nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := st.Fire(t.Context(), waybill.FromSQL(&struct{ *sql.Tx }{tx}), event); err != nil {
				t.Error(err)
			}
			if err := end(tx); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := st.Fire(t.Context(), waybill.FromSQL(struct{ *sql.DB }{st.DB()}), event); err == nil {
			t.Error("fired on the pool")
		}
		if events, err := st.Events(t.Context(), store.EventFilter{}); err != nil || len(events) != 1 {
			t.Errorf("%d events, %v; want 1", len(events), err)
		}
	})
}

// A process must be able to start while others keep the file busy.
func TestOpenOfCurrentTablesNeedsNoLock(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, path := newFile(t)
		tx, err := openRaw(t, path).BeginTx(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer tx.Rollback()
		st, err := sqlite.Open(t.Context(), path, newRegistry())
		if err != nil {
			t.Fatalf("Open during another program's transaction: %v", err)
		}
		st.Close()
	})
}
