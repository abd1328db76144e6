//go:build system || soak

package figures_test

import (
	"testing"

	"github.com/waybill-go/waybill/internal/feature/figures"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func TestMySQLFindsTheReceiversWithoutReadingTheirBacklog(t *testing.T) {
	t.Parallel()
	const deliveries = 10_000
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	db := stores.MySQL(t)
	db.Exec(`INSERT INTO #event (uid, name, version, payload, correlation_id, recorded_at)
		WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < 100)
		SELECT uuid(), 'paid', 1, '{}', '', 0 FROM numbers AS a, numbers AS b`)
	db.Exec(`INSERT INTO #delivery (event_id, receiver, target, max_attempts, available_at, due_at)
		SELECT id, concat('r', id % 5), '', 20, 0, 0 FROM #event`)
	conn, err := db.SQL().Conn(t.Context())
	must(err)
	defer conn.Close()
	rowsRead := func() (sum int) {
		counters, err := conn.QueryContext(t.Context(), `SHOW SESSION STATUS LIKE 'Handler_read%'`)
		must(err)
		for counters.Next() {
			var n int
			must(counters.Scan(new(string), &n))
			sum += n
		}
		must(counters.Err())
		return sum
	}
	before, receivers := rowsRead(), 0
	must(conn.QueryRowContext(t.Context(), "SELECT count(*) FROM ("+figures.MySQLReceivers+") AS listed").Scan(&receivers))
	if read := rowsRead() - before; receivers != 5 || read > deliveries/10 {
		t.Errorf("found %d of 5 receivers by reading %d rows, in a backlog of %d", receivers, read, deliveries)
	}
}
