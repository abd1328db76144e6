//go:build system || soak

package incoming_test

import (
	"testing"
	"time"
)

// A model that was generated from the table has all columns, and writes those without a value too.
func TestColumnsWithoutAValue(t *testing.T) {
	t.Parallel()
	check := func(b *testBundle) {
		b.exec(`INSERT INTO #incoming (name, payload, version, headers, dedupe_key, correlation_id, occurred_at,
			inserted_at, error, retry_at, due_at)
			VALUES ('job', '{"Name": "a1"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
			       ('job', '{"Name": "a2"}', NULL, 'null', '', '', NULL, NULL, '', NULL, NULL),
			       ('job', '{"Name": "a3"}', NULL, '{}', '', '', NULL, NULL, '', NULL, '2020-01-01')`)
		b.wantLeft(3, 0)
		if since := b.state().WaitingSince; time.Since(since).Abs() > time.Hour {
			b.Errorf("the rows wait since %s", since)
		}
		b.wantDelivered("a1", "a2", "a3")
	}
	t.Run("sqlite", func(t *testing.T) { check(onSQLite(t)) })
	t.Run("postgres", func(t *testing.T) { check(onPostgres(t)) })
}
