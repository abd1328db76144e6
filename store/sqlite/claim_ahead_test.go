package sqlite

import (
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"modernc.org/sqlite"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// comparisons of receivers stand for the rows that are read, because the driver has no counters.
var comparisons atomic.Int64

func init() {
	sqlite.MustRegisterCollationUtf8("counted", func(a, b string) int {
		comparisons.Add(1)
		return strings.Compare(a, b)
	})
}

// openCounted returns a store with old rows of its receivers, in turn.
func openCounted(t *testing.T, rows, receivers int, status string) (db *database, keys []string) {
	t.Helper()
	db, err := open(t.Context(), memory, waybill.NewRegistry("shop"), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.close() })
	var table string
	const definition = `SELECT group_concat(sql, ';') FROM sqlite_schema WHERE tbl_name = 'waybill_delivery'`
	if err := db.pool.QueryRow(definition).Scan(&table); err != nil {
		t.Fatal(err)
	}
	table = regexp.MustCompile(`(?i)receiver +text`).ReplaceAllString(table, "$0 COLLATE counted")
	runSQL(t, db, `DROP TABLE waybill_delivery;`+table)
	runSQL(t, db, `PRAGMA foreign_keys = OFF`)
	runSQL(t, db, `
INSERT INTO waybill_delivery (event_id, receiver, target_digest, status, max_attempts, available_at, due_at, claimed_at,
       enqueued_at, lease_expires_at)
  WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?1)
SELECT i, 'mail.' || (i % ?2), zeroblob(32), ?3, 5, i, i, 1, 1, 1 FROM n`, rows, receivers, status)
	for i := range receivers {
		keys = append(keys, fmt.Sprint("mail.", i))
	}
	comparisons.Store(0)
	return db, keys
}

// The parts share the counter, so they run in turn. Their clock stands still.
func TestCostsDoNotGrow(t *testing.T) {
	t.Parallel()
	const limit = 10
	perRow := func(request store.ClaimRequest, rows, receivers int, status string) (n int64) {
		synctest.Test(t, func(t *testing.T) {
			db, keys := openCounted(t, rows, receivers, status)
			request.Relay, request.Receivers, request.Limit, request.Lease = "relay", keys, limit, time.Minute
			for next := int64(1); next < int64(rows); next += limit {
				if got, err := db.Claim(t.Context(), request); err != nil || len(got) != limit || got[0].DeliveryID != next {
					t.Fatalf("claimed %v, want rows from %d on: %v", got, next, err)
				}
			}
			n = comparisons.Load() / int64(rows)
		})
		return n
	}
	expired, lost := store.ClaimRequest{Expired: true}, store.ClaimRequest{Expired: true, Lost: true, Passed: time.Unix(1, 0)}
	for name, c := range map[string]struct{ usual, large int64 }{
		"receivers":    {perRow(store.ClaimRequest{}, 1000, 20, "pending"), perRow(store.ClaimRequest{}, 1000, 200, "pending")},
		"expired rows": {perRow(expired, 120, 2, "claimed"), perRow(expired, 1200, 2, "claimed")},
		"lost rows":    {perRow(lost, 120, 2, "claimed"), perRow(lost, 1200, 2, "claimed")},
	} {
		if c.usual == 0 || c.large > 3*c.usual/2 {
			t.Errorf("a row needs %d comparisons, and %d with ten times the %s", c.usual, c.large, name)
		}
	}
}
