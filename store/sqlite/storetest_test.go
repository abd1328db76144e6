package sqlite_test

import (
	"context"
	"database/sql"
	"path/filepath"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/internal/test/storetest"
	"github.com/waybill-go/waybill/store/sqlite"
)

func TestStoreOnAFile(t *testing.T) {
	t.Parallel()
	bubble.Suite(t)
	storetest.Run(t, func(t *testing.T, reg *waybill.Registry) storetest.Harness {
		// The file's name needs escaping, and the namespace shows a statement whose names are replaced twice.
		return newHarness(t, filepath.Join(t.TempDir(), "way bill?50%.db"), reg, "waybill_shop")
	})
}

func newHarness(t *testing.T, path string, reg *waybill.Registry, namespace string) storetest.Harness {
	sqlitetest.Migrate(t, path, namespace)
	st := openFile(t, path, reg, sqlite.Options{
		Namespace: namespace,
		Timeout:   time.Minute, // with -race, 20,000 rows take long
	})
	return storetest.Harness{
		Store: st, SetClock: st.SetClockOffset,
		Rows: func(ctx context.Context) ([]storetest.Row, error) { return readRows(ctx, st.DB(), st.Info().Namespace) },
		Second: func(t *testing.T, reg *waybill.Registry, other string) storetest.Harness {
			if other == "" {
				other = namespace
			}
			return newHarness(t, path, reg, other)
		},
	}
}

func readRows(ctx context.Context, db *sql.DB, namespace string) ([]storetest.Row, error) {
	result, err := db.QueryContext(ctx, `
SELECT id, event_id, receiver, target, status, attempts, starts, max_attempts, available_at, due_at,
       deferred_at, claimed_by, claimed_at, lease_expires_at, enqueued_at, taken_at, last_error,
       COALESCE(unique_key_1, ''), COALESCE(unique_key_2, '')
  FROM `+namespace+`_delivery ORDER BY id`)
	if err != nil {
		return nil, err
	}
	defer result.Close()
	var rows []storetest.Row
	for result.Next() {
		var (
			row   storetest.Row
			times [7]sql.NullInt64
		)
		if err := result.Scan(&row.ID, &row.EventID, &row.Receiver, &row.Target, &row.Status, &row.Attempts, &row.Starts, &row.MaxAttempts,
			&times[0], &times[1], &times[2], &row.ClaimedBy, &times[3], &times[4], &times[5], &times[6], &row.LastError,
			&row.UniqueKeys[0], &row.UniqueKeys[1]); err != nil {
			return nil, err
		}
		for i, into := range []*time.Time{
			&row.AvailableAt, &row.DueAt, &row.DeferredAt, &row.ClaimedAt, &row.LeaseExpiresAt, &row.EnqueuedAt, &row.TakenAt,
		} {
			if times[i].Valid {
				*into = time.UnixMicro(times[i].Int64).UTC()
			}
		}
		rows = append(rows, row)
	}
	return rows, result.Err()
}
