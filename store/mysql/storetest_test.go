package mysql_test

import (
	"cmp"
	"context"
	"database/sql"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/storetest"
	"github.com/waybill-go/waybill/store/mysql"
)

func TestMain(m *testing.M) {
	services.SkipExamplesWithout("WAYBILL_TEST_MYSQL")
	m.Run()
}

func TestStore(t *testing.T) {
	t.Parallel()
	bubble.Suite(t)
	storetest.Run(t, func(t *testing.T, reg *waybill.Registry) storetest.Harness {
		// The namespace shows a statement whose names are replaced twice.
		return newHarness(t, services.MigratedMySQL(t, "waybill_shop"), reg, "waybill_shop")
	})
}

func newHarness(t *testing.T, database string, reg *waybill.Registry, namespace string) storetest.Harness {
	st := open(t, database, reg, mysql.Options{Namespace: namespace})
	db := services.MySQLPool(t, database)
	return storetest.Harness{
		Store: st, SetClock: st.SetClockOffset, RowLocks: true,
		Rows: func(ctx context.Context) ([]storetest.Row, error) { return readRows(ctx, db, namespace) },
		Second: func(t *testing.T, reg *waybill.Registry, other string) storetest.Harness {
			if other != "" {
				services.MigrateMySQL(t, database, other)
			}
			return newHarness(t, database, reg, cmp.Or(other, namespace))
		},
	}
}

func readRows(ctx context.Context, db *sql.DB, namespace string) (all []storetest.Row, err error) {
	rows, err := db.QueryContext(ctx, `
		SELECT id, event_id, receiver, target, status, attempts, starts, max_attempts, available_at, due_at, deferred_at,
		       claimed_by, claimed_at, lease_expires_at, enqueued_at, taken_at, last_error,
		       COALESCE(unique_key_1, ''), COALESCE(unique_key_2, '')
		  FROM `+namespace+`_delivery ORDER BY id`)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var r storetest.Row
		err := rows.Scan(&r.ID, &r.EventID, &r.Receiver, &r.Target, &r.Status, &r.Attempts, &r.Starts, &r.MaxAttempts,
			scan.Time(&r.AvailableAt), scan.Time(&r.DueAt), scan.Time(&r.DeferredAt), &r.ClaimedBy, scan.Time(&r.ClaimedAt),
			scan.Time(&r.LeaseExpiresAt), scan.Time(&r.EnqueuedAt), scan.Time(&r.TakenAt), &r.LastError,
			&r.UniqueKeys[0], &r.UniqueKeys[1])
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, rows.Err()
}

// open opens a store until the end of the test.
func open(t testing.TB, dsn string, reg *waybill.Registry, opts ...mysql.Options) *mysql.Store {
	t.Helper()
	var options mysql.Options
	if len(opts) > 0 {
		options = opts[0]
	}
	if !bubble.Inside(t) {
		options.Timeout = cmp.Or(options.Timeout, time.Minute)
	}
	options.Configure = services.MySQLDialer(t)
	st, err := mysql.Open(t.Context(), dsn, reg, options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { st.Close() })
	return st
}
