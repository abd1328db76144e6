package incoming_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/feature/incoming"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/documented"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

// withFaultyTargets declares a receiver with a targets function that fails for some jobs.
func withFaultyTargets(b *testBundle) {
	targets := func(ctx context.Context, j job) (_ []waybill.Target, err error) {
		switch {
		case j.Name == "error":
			err = errors.New("no such customer")
		case j.Name == "query" && b.db.Pool != nil:
			_, err = postgres.TxFrom(ctx).Exec(ctx, `SELECT * FROM no_such_table`)
		case j.Name == "query" && b.db.Name == "mysql":
			_, err = mysql.TxFrom(ctx).ExecContext(ctx, `SELECT * FROM no_such_table`)
		case j.Name == "query":
			_, err = sqlite.TxFrom(ctx).ExecContext(ctx, `SELECT * FROM no_such_table`)
		case j.Name == "disconnect":
			_, err = postgres.TxFrom(ctx).Exec(ctx, `SELECT pg_terminate_backend(pg_backend_pid())`)
		case j.key() == "unique":
			return []waybill.Target{{Name: "one", UniqueKeys: []string{"one"}}}, nil
		}
		return nil, err
	}
	waybill.OnEach(b.registry, "each", targets, func(context.Context, job, string) error { return nil })
}

func TestRowsThatCannotBeFiredStayAndDelayNoOther(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.onKey = func(j job) {
			if j.Name == "panic" {
				panic("out of range")
			}
		}
		b.db.Exec(stores.Pick(b.db, map[string]string{
			"postgres": `ALTER TABLE #event ADD CONSTRAINT no_secrets CHECK (name <> 'secret')`,
			"mysql":    `ALTER TABLE #event ADD CONSTRAINT no_secrets CHECK (name <> 'secret')`,
			"sqlite": `CREATE TRIGGER t BEFORE INSERT ON #event WHEN new.name = 'secret'
				BEGIN SELECT RAISE(ABORT, 'no_secrets'); END`,
		}))
		type badRow struct{ columns, values, wantError string }
		bad := []badRow{
			{"", `'', '{}'`, "event name"},
			{"", `'waybill.action', '{}'`, "Waybill's own"},
			{"", `'secret', '{}'`, "no_secrets"},
			{"", `'job', '{"Name": 7}'`, "decode the payload"},
			{"", `'job', '{"Name": "panic"}'`, "out of range"},
			{"", `'job', '{"Name": "error"}'`, "no such customer"},
			{"", `'job', '{"Name": "query"}'`, "no_such_table"},
			{", version", `'other', '{}', -1`, "version"},
			{", headers", `'other', '{}', '{"tenant": [7]}'`, `header "tenant"`},
			{", headers", `'other', '{}', '["tenant"]'`, "not a JSON object"},
			{", headers", `'other', '{}', '"{\"tenant\": 7}"'`, "encoded twice"},
			{"", `'job', '"{\"Name\": 7}"'`, "encoded twice"},
			{", headers", `'other', '{}', '{"waybill:delete": "settled"}'`, "Waybill's own"},
			{", headers", `'other', '{}', '{"a": "\u0000"}'`, "not valid text"},
			{", occurred_at", `'other', '{}', 'infinity'`, "occurred_at"},
			{", dedupe_key", `'other', '{}', '` + strings.Repeat("k", 5000) + `'`, "dedupe key"},
		}
		if b.db.Name == "sqlite" { // other databases refuse these at once
			bad = append(bad,
				badRow{"", `'other', '{'`, "not JSON"},
				badRow{"", `x'ff00', '{}'`, "event name"},
				badRow{", version, inserted_at", `'other', '{}', 'two', 'now'`, "version"})
		}
		if b.db.Name == "mysql" {
			bad = append(bad, badRow{"", `'other', '{'`, "not JSON"})
		}
		good := numbered("a", len(bad))
		for i, row := range bad {
			b.db.Exec(`INSERT INTO #incoming (name, payload` + row.columns + `) VALUES (` + row.values + `)`)
			b.insert(good[i])
		}
		b.insert("unique1", "unique2")
		b.once()
		b.wantLeft(0, int64(len(bad)))
		for i, row := range b.rows() {
			if !strings.Contains(row.Error, bad[i].wantError) || row.RetryAt.IsZero() {
				b.Errorf("row %.80s has the error %q, want %q", bad[i].values, row.Error, bad[i].wantError)
			}
			if strings.Contains(row.Error, "Envelope") {
				b.Errorf("the error %q names a Go type that the producer has not used", row.Error)
			}
		}
		b.wantDelivered(append(good, "unique1", "unique2")...)
	}, withFaultyTargets)
}

func TestRowThatBreaksItsTransactionFails(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.Postgres(t, shop), withFaultyTargets)
		b.insert("a1", "disconnect", "a2")
		poll.Until(t, "no row waits", func() bool {
			b.once()
			return b.state().Waiting == 0
		})
		if state := b.state(); state.Failed != 1 || !strings.Contains(state.Error, "terminating connection") {
			t.Errorf("the state is %+v", state)
		}
		b.wantDelivered("a1", "a2")
	})
}

func TestFailedRowsAreTriedAgainEachMinuteAndOnRequest(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		var mended atomic.Bool
		b.onKey = func(job) {
			if !mended.Load() {
				panic("a bug")
			}
		}
		b.insert("a1", "b1", "c1")
		b.once()
		mended.Store(true)
		b.once()
		b.wantLeft(0, 3)

		stop := b.serve(b.store, bridge.Options{Poll: 20 * time.Millisecond})
		rows, table := b.rows(), incoming.TableOf(b.store)
		retried, retryErr := table.Retry(b.Context(), incoming.Filter{IDs: []int64{rows[0].ID}})
		deleted, deleteErr := table.Delete(b.Context(), incoming.Filter{After: rows[1].ID, Failed: true})
		if retried != 1 || deleted != 1 {
			b.Fatalf("retried %d rows and deleted %d: %v, %v", retried, deleted, retryErr, deleteErr)
		}
		poll.Until(b, "the retried row", func() bool { return b.state().Failed <= 1 })
		b.db.SetClockOffset(time.Minute)
		poll.Until(b, "the next try", func() bool { return b.state().Failed == 0 })
		stop()
		b.wantDelivered("a1", "b1")
	})
}

func TestManyFailedRowsAreTriedFewAtATime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.SQLite(t, shop))
		tried := map[job]bool{}
		b.onKey = func(j job) {
			tried[j] = true
			panic("a bug")
		}
		b.insert(numbered("a", 600)...)
		b.once()
		b.wantLeft(0, 600)
		clear(tried)
		b.db.SetClockOffset(time.Minute)
		b.once()
		if len(tried) < 100 || len(tried) > 300 { // a look ends with the batch of the 100th failure
			t.Errorf("one look tried %d of 600 failed rows", len(tried))
		}
		if lines := b.log.Lines("cannot be fired"); len(lines) == 0 || len(lines) > 300 {
			t.Errorf("600 rows caused %d lines in the log", len(lines))
		}
	})
}

func TestFormsOfTimeInSQLite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.SQLite(t, shop))
		good := []string{
			`'2024-02-03T04:05:06Z'`, `'2024-02-03 04:05:06'`, `'2024-02-03T06:05:06.000000+02:00'`,
			`'2024-02-03T06:05:06+0200'`, `1706933106`, `1706933106.0`, `datetime(1706933106, 'unixepoch')`,
		}
		bad := []string{`1706933106000`, `20240203`, `julianday('now')`, `'yesterday'`, `'NaN'`}
		for _, value := range slices.Concat(good, bad) {
			b.db.Exec(`INSERT INTO #incoming (name, payload, occurred_at)
			VALUES ('job', CAST('{"Name": "a"}' AS BLOB), ` + value + `)`)
		}
		b.once()
		b.wantLeft(0, int64(len(bad)))
		for i, d := range b.deliver() {
			if !d.Event.OccurredAt.Equal(time.Unix(1706933106, 0)) {
				t.Errorf("%s became %s", good[i], d.Event.OccurredAt)
			}
		}
	})
}

// The sleeps place the end of a batch in the last quarter of a second.
func TestBacklogLeavesSQLiteToOtherWriters(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.SQLite(t, shop))
		b.insert(numbered("a", 100)...)
		sleepUntil := func(part time.Duration) {
			time.Sleep((time.Second + part - time.Duration(time.Now().Nanosecond())) % time.Second)
		}
		calls := map[string][]time.Time{}
		var first sync.Once
		b.onKey = func(j job) {
			if j.Name == "a8" { // the end of the first batch
				first.Do(func() { sleepUntil(800 * time.Millisecond) })
			}
			b.mu.Lock()
			defer b.mu.Unlock()
			calls[j.Name] = append(calls[j.Name], time.Now())
		}
		sleepUntil(500 * time.Millisecond)
		b.once()
		b.mu.Lock()
		defer b.mu.Unlock()
		if end, next := calls["a8"][0], calls["a9"][0]; end.Nanosecond() != 800e6 || next.Sub(end) != 200*time.Millisecond {
			t.Errorf("a batch has ended at %s, and the next one began at %s", end, next)
		}
	})
}

func TestRowThatIsTooLargeFailsWithItsSize(t *testing.T) {
	documented.CompareLimits(t, "incoming", map[string]int64{"incoming row": incoming.MaxSize})
	onEachStore(t, func(b *testBundle) {
		const size = incoming.MaxSize
		text := fmt.Sprintf(stores.Pick(b.db, map[string]string{
			"postgres": `repeat('x', %d)`, "mysql": `repeat('x', %d)`, "sqlite": `printf('%%.%dc', 'x')`,
		}), size)
		b.db.Exec(`INSERT INTO #incoming (name, payload, correlation_id) VALUES ('job', '{}', ` + text + `)`)
		b.insert("a1")
		b.once()
		b.wantLeft(0, 1)
		want := fmt.Sprintf(incoming.TooLarge, size+5)
		if got := b.state().Error; got != want || b.rows()[0].Error != want {
			b.Errorf("the error is %q, want %q", got, want)
		}
		b.wantDelivered("a1")
	})
}
