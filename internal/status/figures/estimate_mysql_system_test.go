//go:build system || soak

package figures_test

import (
	"database/sql"
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/status/figures"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store/mysql"
)

// The server counts the rows that each connection reads, so the estimate runs in a transaction.
func TestMySQLEstimatesABacklogWithoutReadingAllOfIt(t *testing.T) {
	const deliveries, receivers = 500 * 500, 5
	b := openBacklog(t, stores.MySQL(t), 1)
	b.db.Exec(`INSERT INTO #event (uid, name, version, payload, correlation_id, recorded_at)
		WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < 500)
		SELECT uuid(), 'paid', 1, '{}', '', 0 FROM numbers AS a, numbers AS b`)
	b.db.Exec(fmt.Sprintf(`INSERT INTO #delivery (event_id, receiver, target, max_attempts, available_at, due_at)
		SELECT id, concat('r', id %% %d), '', 20, 0, 0 FROM #event`, receivers))
	tx, err := b.db.SQL().BeginTx(t.Context(), nil)
	b.must(tx, err)
	defer tx.Rollback()
	b.must(tx.Exec(`SET @unused = 0 /*M! , in_predicate_conversion_threshold = 0 */`)) // as on the store's connections
	st := b.Store.(*mysql.Store).WithTx(waybill.FromSQL(tx))

	before := b.rowsRead(tx)
	b.must(console.ReceiverKey(t.Context(), st, "r1"))
	if read := b.rowsRead(tx) - before; read > 1000 {
		t.Errorf("looked up a receiver's name by reading %d rows", read)
	}

	before = b.rowsRead(tx)
	estimate, err := figures.TableOf(st).Estimate(t.Context(), time.Now(), nil)
	b.must(estimate, err)
	if read := b.rowsRead(tx) - before; len(estimate.Estimated) != receivers || read >= deliveries {
		t.Errorf("estimated %v by reading %d rows, in a backlog of %d", estimate.Estimated, read, deliveries)
	}
	for _, count := range estimate.Counts {
		if share := float64(count.Rows) / (deliveries / receivers); share < 0.95 || share > 1.05 {
			t.Errorf("%s has about %d deliveries, want %d", count.Receiver, count.Rows, deliveries/receivers)
		}
	}
}

func (b *backlog) rowsRead(tx *sql.Tx) (sum int) {
	counters, err := tx.Query(`SHOW SESSION STATUS LIKE 'Handler_read%'`)
	b.must(counters, err)
	for counters.Next() {
		var n int
		b.must(nil, counters.Scan(new(string), &n))
		sum += n
	}
	b.must(nil, counters.Err())
	return sum
}
