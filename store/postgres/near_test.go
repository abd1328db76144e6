package postgres

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/test/services"
)

func TestOnlyBusyStoresWithSlowSearchesStartNear(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		starts, mail, from := newClaimStarts(), []string{"mail"}, []time.Time{time.Now()}
		time.Sleep(time.Second)
		for _, c := range []struct {
			rows   int
			search time.Duration
			whole  int
		}{{1000, time.Second, 4}, {1000, time.Millisecond, 100}, {10, time.Second, 100}} {
			starts.includeClaimed(make([]claimedRow, c.rows))
			starts.searched(time.Now().Add(-c.search), nil, nil)
			whole := 0
			for range 100 {
				if time.Sleep(10 * time.Millisecond); starts.nearer(mail, from)[0].Equal(from[0]) {
					whole++
				}
			}
			if whole != c.whole {
				t.Errorf("%+v: %d of 100 claims in a second used the whole margin", c, whole)
			}
		}
	})
}

func TestClaimsBesideASnapshotReadFewOldRows(t *testing.T) {
	t.Parallel()
	const rows = 2_000
	url := services.Postgres(t)
	p := newPlanTables(t, url)
	snapshot, err := newPool(t, url, 1).BeginTx(t.Context(), pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Rollback(context.Background())
	count(t, snapshot, "SELECT count(*) FROM waybill.delivery")
	fire := func(n int) { // in the same 8 s each time
		p.fillDue([]string{"mail"}, n, -1)
		p.run(`UPDATE waybill.delivery SET available_at = '2020-01-01'::timestamptz + id % $1 * interval '4 ms' WHERE status = 'pending'`, rows)
	}
	s := newPlanStore(t, p.pool, "mail")
	starts := s.operations.starts
	starts.searching = true
	fire(rows)
	claimIn(t, s, rows, "mail")
	fire(1) // a long transaction commits

	starts.near = nearStarts{slow: true, busy: true, wholeAt: map[string]time.Time{"mail": time.Now().Add(time.Hour)}}
	if _, entries := p.reads("delivery_due", func() { claimIn(t, s, 10, "mail") }); entries > rows/10 {
		t.Errorf("a claim read %d of %d old rows", entries, rows)
	}
	clear(starts.near.wholeAt)
	if len(claimIn(t, s, 1, "mail")) != 1 {
		t.Error("a claim with the whole margin did not find the row of the long transaction")
	}
}
