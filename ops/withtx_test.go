package ops_test

import (
	"database/sql"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

// beginTx begins an application's transaction and returns the store inside it.
type beginTx func(t *testing.T) (in store.Store, commit, rollback func() error)

func openSQLite(t *testing.T, reg *waybill.Registry) (store.Store, beginTx) {
	st, err := sqlite.Open(t.Context(), ":memory:", reg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { st.Close() })
	return st, func(t *testing.T) (store.Store, func() error, func() error) {
		tx := begin(t, st.DB())
		return st.WithTx(tx), tx.Commit, tx.Rollback
	}
}

func openPostgres(t *testing.T, reg *waybill.Registry) (*pgxpool.Pool, *postgres.Store) {
	pool, err := pgxpool.New(t.Context(), services.Postgres(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	if _, err := postgres.Migrate(t.Context(), pool); err != nil {
		t.Fatal(err)
	}
	st, err := postgres.Open(t.Context(), pool, reg)
	if err != nil {
		t.Fatal(err)
	}
	return pool, st
}

func openPgx(t *testing.T, reg *waybill.Registry) (store.Store, beginTx) {
	pool, st := openPostgres(t, reg)
	return st, func(t *testing.T) (store.Store, func() error, func() error) {
		tx, err := pool.Begin(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return st.WithTx(tx), func() error { return tx.Commit(t.Context()) }, func() error { return tx.Rollback(t.Context()) }
	}
}

func openSQL(t *testing.T, reg *waybill.Registry) (store.Store, beginTx) {
	pool, st := openPostgres(t, reg)
	db := stdlib.OpenDBFromPool(pool)
	t.Cleanup(func() { db.Close() })
	return st, func(t *testing.T) (store.Store, func() error, func() error) {
		tx := begin(t, db)
		return st.WithTx(waybill.FromSQL(tx)), tx.Commit, tx.Rollback
	}
}

func begin(t *testing.T, db *sql.DB) *sql.Tx {
	t.Helper()
	tx, err := db.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return tx
}

// Actions in the caller's transaction count if it commits, together with their records.
func TestActionsInCallersTransaction(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(*testing.T, *waybill.Registry) (store.Store, beginTx){
		"SQLite": openSQLite, "pgx": openPgx, "database/sql": openSQL,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			reg := registry(t, "mail", "crm")
			st, begin := open(t, reg)
			events, err := st.FireAll(t.Context(), waybill.Event{Name: "a", Payload: []byte(`1`)}, waybill.Event{Name: "b", Payload: []byte(`2`)})
			if err != nil {
				t.Fatal(err)
			}
			reg.Add(*registry(t, "new").Receiver("new"))
			act := func(in store.Store) {
				t.Helper()
				cancelled, busy, err := ops.Cancel(t.Context(), in, store.Filter{Events: events[:1]}, byAnn)
				equal(t, "cancelled and busy", []any{cancelled, busy, err}, []any{2, 0, nil})
				retried, err := ops.Retry(t.Context(), in, store.Filter{Receiver: "crm", Status: waybill.Cancelled}, byAnn)
				equal(t, "retried", []any{retried, err}, []any{1, nil})
				created, err := ops.Replay(t.Context(), in, "new", store.EventFilter{}, byAnn)
				equal(t, "created", []any{created, err}, []any{2, nil})
				_, err = ops.Pause(t.Context(), in, store.PauseRequest{Lane: "crm-lane", Reason: "r"})
				equal(t, "error of the pause", err, nil)
				pruned, err := ops.Prune(t.Context(), in, time.Hour, 0, byAnn)
				equal(t, "pruned", []any{pruned, err}, []any{store.Pruned{}, nil})
			}
			state := func() (state [3]int) {
				t.Helper()
				owed, err := st.Deliveries(t.Context(), store.Filter{Status: waybill.Pending})
				if err != nil {
					t.Fatal(err)
				}
				records, err := st.Events(t.Context(), store.EventFilter{Name: "waybill.action"})
				if err != nil {
					t.Fatal(err)
				}
				pauses, err := st.Pauses(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				return [3]int{len(owed), len(records), len(pauses)}
			}
			in, _, rollback := begin(t)
			act(in)
			equal(t, "error of the rollback", rollback(), nil)
			equal(t, "pending deliveries, records and pauses after a rollback", state(), [3]int{4, 0, 0})
			in, commit, _ := begin(t)
			act(in)
			equal(t, "error of the commit", commit(), nil)
			equal(t, "pending deliveries, records and pauses after the commit", state(), [3]int{5, 4, 1})
		})
	}
}
