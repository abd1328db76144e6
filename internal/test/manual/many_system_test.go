//go:build system || soak

package manual_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/waybilltest"
)

type Reading struct {
	Sensor string
	Value  float64
}

func declareReadings(reg *waybill.Registry, db *postgres.DB) {
	waybill.Declare[Reading](reg, "reading.taken")
	waybill.OnMany(reg, "readings.save", func(ctx context.Context, readings []Reading) error {
		deliveries := waybill.DeliveriesFrom(ctx)
		failed := map[int]error{}
		return db.InTx(ctx, func(ctx context.Context) error {
			for i, r := range readings {
				// A nested InTx is a savepoint, so a row that PostgreSQL refuses doesn't abort the transaction.
				failed[i] = db.InTx(ctx, func(ctx context.Context) error {
					_, err := db.Exec(ctx, `INSERT INTO reading VALUES ($1, $2, $3) ON CONFLICT (id) DO NOTHING`,
						deliveries[i].IdempotencyKey(), r.Sensor, r.Value)
					return err
				})
			}
			return waybill.Except(ctx, failed)
		})
	})
}

// The table refuses two of the readings, one for its value and one for its sensor. Neither may count as a success, and
// the transaction has to commit the others, although it ends by returning Except.
func TestCommitBeforeExcept(t *testing.T) {
	t.Parallel()
	checkExample(t, "many_system_test.go", "many.md", "## When some of the events fail")
	pool := services.Pool(t, services.Postgres(t))
	const table = `CREATE TABLE reading (id uuid PRIMARY KEY, sensor text UNIQUE, value float8 CHECK (value >= 0))`
	if _, err := pool.Exec(t.Context(), table); err != nil {
		t.Fatal(err)
	}
	reg := waybill.NewRegistry("shop")
	declareReadings(reg, postgres.NewDB(pool))
	st := waybilltest.SQLite(t, reg)
	if _, err := st.FireAll(t.Context(), Reading{"a", 1}, Reading{"b", -1}, Reading{"c", 1}, Reading{"c", 2}); err != nil {
		t.Fatal(err)
	}
	if got := waybilltest.Deliver(t, st); got != (waybilltest.Delivered{Succeeded: 2, Retried: 2}) {
		t.Errorf("the outcomes are %+v", got)
	}
	var stored string
	err := pool.QueryRow(t.Context(), `SELECT COALESCE(string_agg(sensor, '' ORDER BY sensor), '') FROM reading`).Scan(&stored)
	if err != nil || stored != "ac" {
		t.Errorf("the table has %q, %v, want the two successes", stored, err)
	}
}

// Except has blamed only the second reading, but then the commit fails. No reading may count as a success without its row.
func TestACommitThatFailsAfterExceptFailsTheCall(t *testing.T) {
	t.Parallel()
	pool := services.Pool(t, services.Postgres(t))
	_, err := pool.Exec(t.Context(), `CREATE TABLE sensor (name text PRIMARY KEY);
		CREATE TABLE reading (id uuid PRIMARY KEY, sensor text REFERENCES sensor INITIALLY DEFERRED, value float8 CHECK (value >= 0))`)
	noError(t, err)
	reg := waybill.NewRegistry("shop")
	declareReadings(reg, postgres.NewDB(pool))
	for i, err := range waybilltest.RunMany(t, reg, "readings.save", Reading{"unknown", 1}, Reading{"unknown", -1}) {
		if refusal, ok := errors.AsType[*pgconn.PgError](err); !ok || refusal.ConstraintName != "reading_sensor_fkey" {
			t.Errorf("reading %d has the error %v, want that of the commit", i, err)
		}
	}
}

// The connection is lost in the middle of a call, after its first insert. Later, an operator replays all three events.
func TestReadingsAreSavedOnceAfterALostConnection(t *testing.T) {
	t.Parallel()
	pool := services.Pool(t, services.Postgres(t))
	_, err := pool.Exec(t.Context(), `CREATE SEQUENCE inserts;
		CREATE TABLE reading (id uuid PRIMARY KEY, sensor text, value float8,
			CHECK (CASE nextval('inserts') WHEN 2 THEN pg_terminate_backend(pg_backend_pid()) ELSE true END))`)
	noError(t, err)
	reg := waybill.NewRegistry("shop")
	declareReadings(reg, postgres.NewDB(pool))
	st := waybilltest.SQLite(t, reg)
	_, err = st.FireAll(t.Context(), Reading{"a", 1}, Reading{"b", 1}, Reading{"c", 1})
	noError(t, err)
	expect := func(want string) {
		t.Helper()
		waybilltest.Deliver(t, st)
		var stored string
		const read = `SELECT COALESCE(string_agg(sensor, '' ORDER BY sensor), '') FROM reading`
		if noError(t, pool.QueryRow(t.Context(), read).Scan(&stored)); stored != want {
			t.Fatalf("the table has %q, want %q", stored, want)
		}
	}

	expect("")
	waybilltest.Advance(t, st, time.Minute)
	expect("abc")
	_, err = st.Replay(t.Context(), "readings.save", store.EventFilter{Replay: store.ReplayOptions{Reopen: true}})
	noError(t, err)
	expect("abc")
}

func addImages(ctx context.Context, st store.Store, imagesOf [][]int64) error {
	for i, d := range waybill.DeliveriesFrom(ctx) {
		if err := batch.AddToCurrent(d.Context(ctx, nil), st, waybill.TxFrom(ctx), imagesOf[i]...); err != nil {
			return err
		}
	}
	return nil
}

// One call has the members of two batches. Each batch must get the images of its own member.
func TestImagesJoinTheBatchOfTheirEvent(t *testing.T) {
	t.Parallel()
	checkExample(t, "many_system_test.go", "many.md", "To act for a single")
	reg := waybill.NewRegistry("shop")
	waybill.Declare[FolderDue](reg, "folder.due")
	waybill.Declare[FileDue](reg, "file.due")
	waybill.Declare[batch.Result](reg, "done")
	var st *postgres.Store
	var tx pgx.Tx
	waybill.OnMany(reg, "folder.open", func(ctx context.Context, folders []FolderDue) error {
		imagesOf := make([][]int64, len(folders))
		for i, folder := range folders {
			for _, name := range folder.Files {
				image, err := st.Fire(ctx, tx, FileDue{name})
				if err != nil {
					return err
				}
				imagesOf[i] = append(imagesOf[i], image)
			}
		}
		return addImages(waybill.WithTx(ctx, tx), st, imagesOf)
	})
	waybill.On(reg, "file.copy", func(context.Context, FileDue) error { return nil })
	st, tx = waybilltest.Postgres(t, stores.Postgres(t).Pool, reg)
	members := map[int64]int64{}
	for _, files := range [][]string{{"a"}, {"b", "c", "d"}} {
		folder, err := st.Fire(t.Context(), tx, FolderDue{files})
		noError(t, err)
		id, err := batch.Start(t.Context(), st, tx, waybill.Event{Name: "done"}, []int64{folder})
		noError(t, err)
		members[id] = int64(1 + len(files))
	}

	waybilltest.Deliver(t, st)
	for id, want := range members {
		if done, total, err := progress(t.Context(), st, id); done != want || total != want || err != nil {
			t.Errorf("%d of %d members are done, want all %d: %v", done, total, want, err)
		}
	}
}
