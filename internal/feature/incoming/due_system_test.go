//go:build system || soak

package incoming_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/stores"
)

// A model that was generated from the table has all columns, and writes those without a value too.
func TestColumnsWithoutAValue(t *testing.T) {
	t.Parallel()
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db)
		b.db.Exec(`INSERT INTO #incoming (name, payload, version, headers, dedupe_key, correlation_id, occurred_at,
			inserted_at, error, retry_at, due_at)
			VALUES ('job', '{"Name": "a1"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
			       ('job', '{"Name": "a2"}', NULL, 'null', '', '', NULL, NULL, '', NULL, NULL),
			       ('job', '{"Name": "a3"}', NULL, '{}', '', '', NULL, NULL, '', NULL, '2020-01-01')`)
		b.wantLeft(3, 0)
		if since := b.state().WaitingSince; time.Since(since).Abs() > time.Hour {
			b.Errorf("the rows wait since %s", since)
		}
		b.wantDelivered("a1", "a2", "a3")
	}, shop)
}
