package schedule_test

import (
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// listed returns the sorted keys of all pages, and calls eachPage after it has read one.
func (b *testBundle) listed(st store.Store, only string, limit int, eachPage func()) (keys []string) {
	b.Helper()
	filter := ops.ScheduleKeyFilter{Schedule: "report", Only: only, Limit: limit}
	for {
		page, next, err := ops.ListScheduleKeys(b.Context(), st, filter)
		b.must(err)
		if len(page) > limit {
			b.Fatalf("a page has %d keys, want at most %d", len(page), limit)
		}
		eachPage()
		for _, one := range page {
			keys = append(keys, one.Key)
		}
		if filter.After = next; next == "" {
			slices.Sort(keys)
			return keys
		}
	}
}

func (b *testBundle) wantListed(only string, limit int, want ...string) {
	b.Helper()
	if got := b.listed(b.app, only, limit, func() {}); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		b.Errorf("only %q lists %d keys, want %d:\n%.300s\n%.300s", only, len(got), len(want), fmt.Sprint(got), fmt.Sprint(want))
	}
}

func TestKeysAreListedAsText(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		failing, working := []string{"007", "7", "-x", "a/b?c", "<b>"}, []string{"07", "A", "a", "a ", "ä", "1e3"}
		b.event = func(key string, at time.Time) (any, error) {
			if slices.Contains(failing, key) {
				return nil, errors.New("no plan")
			}
			return report(key, at)
		}
		b.wantListed("", 1)
		b.set(atSix, slices.Concat(failing, working)...)
		b.set(atNine, "nine", "09")
		stop := b.start()
		b.after(15*time.Second, reportsAt("01T06:00", working)...)
		b.contains(b.shown(), "Last:2060-01-01 06:00:00")
		stop()
		b.at("01-01 09:00:20")
		b.wantListed("overdue", 1)
		b.at("01-01 09:01:00")
		for _, limit := range []int{1, 2, 100} {
			b.wantListed("", limit, slices.Concat(failing, working, []string{"nine", "09"})...)
			b.wantListed("failing", limit, failing...)
			b.wantListed("overdue", limit, "nine", "09")
		}

		overdue := ops.ScheduleKeyFilter{Schedule: "report", Only: "overdue", Limit: 1}
		page, _, err := ops.ListScheduleKeys(b.Context(), b.app, overdue)
		b.must(err)
		b.contains(page, "Key:09 Spec:0 9 * * *", "Next:2060-01-01 09:00:00", "Overdue:60", "Paused:false")
		_, err = ops.PauseSchedule(b.Context(), b.app, "report", 0, byAnn)
		b.must(err)
		page, _, err = ops.ListScheduleKeys(b.Context(), b.app, ops.ScheduleKeyFilter{Schedule: "report", Only: "failing"})
		b.must(err)
		b.contains(page, "Overdue:0 Error:no plan Paused:true")
	})
}

func TestABadListIsRefused(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		reg := b.registry()
		waybill.Every(reg, "plain", atSix, func(time.Time) reportDue { return reportDue{} })
		st := b.db.Open(reg)
		for want, filter := range map[string]ops.ScheduleKeyFilter{
			"use one of plain, report": {Schedule: "reprot", Only: "failing"},
			"doesn't have keys":        {Schedule: "plain"},
			"not the name":             {Schedule: "\xff"},
			"use failing or overdue":   {Schedule: "report", Only: "late"},
			"contains a NUL":           {Schedule: "report", After: "\x00"},
			"use a limit":              {Schedule: "report", Limit: -1},
		} {
			_, _, err := ops.ListScheduleKeys(b.Context(), st, filter)
			b.contains(err, want)
		}
	})
}

// fill adds the keys 1000000 and up, which are all due at the same time tomorrow.
func (b *testBundle) fill(thousands int) {
	key := stores.Pick(b.db, map[string]string{"postgres": "key", "sqlite": "key", "mysql": "`key`"})
	b.db.Exec(fmt.Sprintf(`INSERT INTO #schedule_key (schedule, %s, spec, next_at, try_at)
		WITH RECURSIVE numbers (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM numbers WHERE n < 999)
		SELECT 'report', concat(1000000 + a.n * 1000 + b.n, ''), '@daily', %[2]s, %[2]s
		  FROM numbers AS a, numbers AS b WHERE a.n < %d`, key, b.db.Time(time.Now().Add(24*time.Hour)), thousands))
}

// change updates a range of the keys from fill, and returns them.
func (b *testBundle) change(set string, from, to int) (keys []string) {
	for n := from; n < to; n++ {
		keys = append(keys, fmt.Sprint(1000000+n))
	}
	b.db.Exec(fmt.Sprintf(`UPDATE #schedule_key AS s SET %s WHERE schedule = 'report' AND s.key BETWEEN '%s' AND '%s'`,
		set, keys[0], keys[len(keys)-1]))
	return keys
}

func (b *testBundle) anHourLate() string { return "try_at = " + b.db.Time(time.Now().Add(-time.Hour)) }

func TestAFilterFindsMoreKeysThanAreCounted(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.fill(22)
		overdue := slices.Concat(b.change(b.anHourLate(), 0, 10_100), b.change(b.anHourLate(), 21_990, 22_000))
		failing := b.change("error = 'no plan', "+b.anHourLate(), 10_500, 21_500)
		b.wantListed("failing", 700, failing...)
		b.wantListed("overdue", 700, overdue...)
	})
}

// rowsRead returns a counter of the rows and index entries that a transaction has read.
func (b *testBundle) rowsRead(tx *sql.Tx) (sum int) {
	counters, err := tx.Query(stores.Pick(b.db, map[string]string{
		"mysql":    `SHOW SESSION STATUS LIKE 'Handler_read%'`,
		"postgres": `SELECT relname, pg_stat_get_xact_tuples_returned(oid) FROM pg_class WHERE relname LIKE 'schedule_key%'`,
	}))
	b.must(err)
	for counters.Next() {
		var n int
		b.must(counters.Scan(new(string), &n))
		sum += n
	}
	b.must(counters.Err())
	return sum
}

func TestAPageDoesNotReadAllKeys(t *testing.T) {
	onEachServer(t, func(b *testBundle) {
		keys := 1000 * soak.Size(100, 1000)
		b.fill(keys / 1000)
		wantCost := func(only string, most int) {
			b.Helper()
			st, tx := b.db.Begin(b.app)
			defer tx.Rollback()
			for _, after := range []int{0, keys / 2, keys - 60} {
				before := b.rowsRead(tx)
				filter := ops.ScheduleKeyFilter{Schedule: "report", Only: only, After: fmt.Sprint(1000000 + after), Limit: 50}
				_, _, err := ops.ListScheduleKeys(b.Context(), st, filter)
				b.must(err)
				read := b.rowsRead(tx) - before
				if b.Logf("only %q after %d of %d keys: %d rows", only, after, keys, read); read == 0 || read > most {
					b.Errorf("read %d rows, want at most %d", read, most)
				}
			}
		}
		b.change("error = 'no plan'", keys-100, keys)
		b.change(b.anHourLate(), keys-200, keys-100)
		for range 2 { // without statistics, and with them
			wantCost("", 200) // PostgreSQL also counts the old versions of the changed rows
			wantCost("failing", 1000)
			wantCost("overdue", 1000)
			b.db.Exec(stores.Pick(b.db, map[string]string{"postgres": "ANALYZE #schedule_key", "mysql": "ANALYZE TABLE #schedule_key"}))
		}
	})
}
