package sqlite

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"modernc.org/sqlite"
	lib "modernc.org/sqlite/lib"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

func TestPreparedStatements(t *testing.T) {
	t.Parallel()

	type testBundle struct {
		db   *database
		kept map[string]driverStmt // of the pool's only connection
	}

	setup := func(t *testing.T, path string) *testBundle {
		t.Helper()
		reg := waybill.NewRegistry("shop")
		run := func(context.Context, *waybill.Delivery) error { return nil }
		reg.Add(waybill.Receiver{Key: "plain", Event: "*", Run: run})
		reg.Add(waybill.Receiver{Key: "ordered", Event: "*", Run: run, Options: waybill.Options{
			Flow: &waybill.Flow{Ordered: true, Key: func(*waybill.Registry, *waybill.Event) (string, error) { return "key", nil }},
		}})
		db, err := open(t.Context(), path, reg, nil)
		must(t, err)
		t.Cleanup(func() { db.close() })
		db.pool.SetMaxOpenConns(1)
		only, err := db.pool.Conn(t.Context())
		must(t, err)
		defer only.Close()
		bundle := &testBundle{db: db}
		must(t, only.Raw(func(c any) error {
			bundle.kept = c.(*conn).kept
			return nil
		}))
		return bundle
	}

	newPath := func(t *testing.T) string { return filepath.Join(t.TempDir(), "waybill.db") }

	request := store.ClaimRequest{Relay: "relay", Receivers: []string{"plain", "ordered"}, Limit: 10, Lease: time.Minute}

	// deliver takes one event from the application's transaction to its successes.
	deliver := func(t *testing.T, db *database) {
		t.Helper()
		tx, err := db.pool.BeginTx(t.Context(), nil)
		must(t, err)
		_, err = db.Fire(t.Context(), waybill.FromSQL(tx), waybill.Event{Name: "fired", Payload: []byte("{}")})
		must(t, errors.Join(err, tx.Commit()))
		var claimed []store.Claimed
		for range 3 { // the first claim of an ordered receiver only stores its rules
			time.Sleep(10 * time.Second)
			some, err := db.Claim(t.Context(), request)
			must(t, err)
			claimed = append(claimed, some...)
		}
		if len(claimed) != 2 {
			t.Fatalf("claimed %d deliveries, want 2", len(claimed))
		}
		for _, row := range claimed {
			taken, err := db.Take(t.Context(), waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{row.Message}})
			must(t, err)
			_, err = db.Ack(t.Context(), []store.Ack{{Message: taken[0].Claim(), Status: waybill.Succeeded}})
			must(t, err)
		}
	}

	bubble.Run(t, "a delivery prepares nothing after the first ones", func(t *testing.T) {
		for _, path := range []string{memory, newPath(t)} {
			bundle := setup(t, path)
			deliver(t, bundle.db)
			deliver(t, bundle.db)
			before := maps.Clone(bundle.kept)
			for _, statement := range before {
				takeRepeatedPreparations(statement)
			}
			deliver(t, bundle.db)
			for _, text := range []string{insertDeliverySQL, dueSQL, dueTurnsSQL, claimSQL, offeredSQL, takeSQL, settleSQL} {
				start, _, _ := strings.Cut(text, "@")
				if !strings.Contains(strings.Join(slices.Collect(maps.Keys(before)), ""), start) {
					t.Errorf("%s: not kept: %s", path, text)
				}
			}
			for text, statement := range bundle.kept {
				if statement != before[text] || takeRepeatedPreparations(statement) > 0 {
					t.Errorf("%s: prepared again: %s", path, text)
				}
			}
		}
	})

	bubble.Run(t, "their number is limited", func(t *testing.T) {
		bundle := setup(t, newPath(t))
		for i := range 2 * maxPrepared {
			got, err := sqldb.FindOne(t.Context(), bundle.db, "read", scan.One[int], fmt.Sprint("SELECT ", i))
			if err != nil || got != i {
				t.Fatalf("got %d, want %d: %v", got, i, err)
			}
		}
		if len(bundle.kept) != maxPrepared {
			t.Errorf("%d statements are kept, want %d", len(bundle.kept), maxPrepared)
		}
		wantClosed(t, bundle.db)
	})

	bubble.Run(t, "those of the application are not kept", func(t *testing.T) {
		bundle := setup(t, memory)
		deliver(t, bundle.db)
		before := maps.Clone(bundle.kept)
		for i := range 2 * maxPrepared {
			text := fmt.Sprint("SELECT ?, ?, ", i)
			runSQL(t, bundle.db, text, []byte("blob"), nil)
			must(t, bundle.db.pool.QueryRow(text, uint8(1), sql.NullString{}).Scan(new(int), new(any), new(int)))
		}
		if !maps.Equal(bundle.kept, before) {
			t.Errorf("the kept statements have changed: %d before, and %d now", len(before), len(bundle.kept))
		}
	})

	bubble.Run(t, "they survive a migration by another program", func(t *testing.T) {
		bundle := setup(t, newPath(t))
		other, err := sql.Open("sqlite", bundle.db.path)
		must(t, err)
		defer other.Close()
		migrate := func(text string) {
			_, err := other.Exec(text)
			must(t, err)
		}
		countColumns := func() int {
			n, err := sqldb.FindOne(t.Context(), bundle.db, "read", func(r scan.Row, n *int) error {
				columns, err := r.(*sql.Rows).Columns()
				*n = len(columns)
				return err
			}, `SELECT * FROM waybill_event`)
			must(t, err)
			return n
		}
		deliver(t, bundle.db)
		before := countColumns()
		var index string
		must(t, other.QueryRow(`SELECT sql FROM sqlite_schema WHERE name = 'waybill_delivery_due'`).Scan(&index))

		migrate(`ALTER TABLE waybill_event ADD COLUMN added TEXT NOT NULL DEFAULT 'new'`)
		if after := countColumns(); after != before+1 {
			t.Errorf("%d columns, want %d", after, before+1)
		}
		// The table gets the pages of the old index.
		migrate(`DROP INDEX waybill_delivery_due; CREATE TABLE added AS SELECT 1; ` + index)
		deliver(t, bundle.db)

		migrate(`DROP INDEX waybill_delivery_due`)
		if _, err := bundle.db.Claim(t.Context(), request); err == nil || !strings.Contains(err.Error(), "no such index") {
			t.Errorf("a claim without its index: %v", err)
		}
		migrate(index)
		deliver(t, bundle.db)
	})

	bubble.Run(t, "one can run while its rows are open", func(t *testing.T) {
		bundle := setup(t, newPath(t))
		const text = `SELECT value FROM json_each(?)`
		var got []int
		must(t, bundle.db.step(t.Context(), func(s *step) (err error) {
			for range 2 { // the second round begins with a kept statement
				got, err = collect(s.ctx, s, func(r scan.Row, into *int) error {
					_, err := collect(s.ctx, s, scan.One[int], text, `[7, 8]`)
					return errors.Join(err, r.Scan(into))
				}, text, `[1, 2, 3]`)
			}
			return err
		}))
		if !slices.Equal(got, []int{1, 2, 3}) {
			t.Errorf("got %v, want 1, 2 and 3", got)
		}
		wantClosed(t, bundle.db)
	})

	bubble.Run(t, "unread rows do not block a checkpoint", func(t *testing.T) {
		bundle := setup(t, newPath(t))
		deliver(t, bundle.db)
		enough := errors.New("enough")
		stop := func(scan.Row, *int) error { return enough }
		if _, err := sqldb.Find(t.Context(), bundle.db, "read", stop, `SELECT id FROM waybill_history`); !errors.Is(err, enough) {
			t.Fatal(err)
		}
		var blocked bool
		must(t, bundle.db.pool.QueryRow(`PRAGMA wal_checkpoint(TRUNCATE)`).Scan(&blocked, new(int), new(int)))
		if blocked {
			t.Error("the checkpoint was blocked")
		}
	})

	bubble.Run(t, "one works again after an interrupt", func(t *testing.T) {
		bundle := setup(t, memory) // a file's connection would be replaced
		const text = `
WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i <> ?1)
SELECT max(i) FROM n WHERE ?1 > 0 OR cancel_the_call(i) IS NULL`
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		cancelTheCall = cancel
		for _, end := range []int{3, 0, 5} { // 0 never ends
			got, err := sqldb.FindOne(ctx, bundle.db, "read", scan.One[int], text, end)
			if got != end || (err != nil) != (end == 0) {
				t.Errorf("got %d, want %d: %v", got, end, err)
			}
			if end == 0 {
				ctx = t.Context()
			}
		}
	})
}

var cancelTheCall context.CancelFunc

func init() {
	sqlite.MustRegisterScalarFunction("cancel_the_call", 1,
		func(*sqlite.FunctionContext, []driver.Value) (driver.Value, error) {
			cancelTheCall()
			return nil, nil
		})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// takeRepeatedPreparations returns and resets the number of times that SQLite has prepared the statement again.
// The driver exports neither the statement's handle nor the memory that the library's functions need.
func takeRepeatedPreparations(statement driverStmt) int64 {
	fields := reflect.ValueOf(statement).Elem()
	memory := fields.FieldByName("c").Elem().FieldByName("tls")
	return reflect.ValueOf(lib.Xsqlite3_stmt_status).Call([]reflect.Value{
		reflect.NewAt(memory.Type().Elem(), memory.UnsafePointer()),
		reflect.ValueOf(uintptr(fields.FieldByName("pstmt").Uint())),
		reflect.ValueOf(int32(lib.SQLITE_STMTSTATUS_REPREPARE)),
		reflect.ValueOf(int32(1)),
	})[0].Int()
}

// wantClosed closes the store. SQLite then deletes the write-ahead log, unless a statement is still open.
func wantClosed(t *testing.T, db *database) {
	t.Helper()
	must(t, db.close())
	if _, err := os.Stat(db.path + "-wal"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the write-ahead log remains after Close: %v", err)
	}
}
