package web

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// addRuns adds runs that ended an hour ago to the history.
func (b *sizingBundle) addRuns(n int, run time.Duration) {
	ended := time.Now().Add(-time.Hour)
	b.exec(fmt.Sprintf(`WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d)
		INSERT INTO waybill_history (delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts,
			max_attempts, claimed_by, due_at, enqueued_at, taken_at, ended_at)
		SELECT i, 1, 'mail.receipt', '', x'', 'succeeded', 1, 1, 20, '', %d, %[2]d, %[2]d, %d FROM n`,
		n, ended.Add(-run).UnixMicro(), ended.UnixMicro()))
}

func (b *sizingBundle) exec(statement string) {
	b.t.Helper()
	db, err := sql.Open("sqlite", b.path)
	if err != nil {
		b.t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.Exec(statement); err != nil {
		b.t.Fatal(err)
	}
}

func TestSizingAddsUpALargeHistoryOnceAMinute(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setupSizing(t)
		b.addRuns(1, 200*time.Second)
		b.addRuns(10_000, time.Second)
		b.has("/api/sizing/mail?workers=1", `"longest_run_seconds":200`)
		b.exec("UPDATE waybill_history SET taken_at = taken_at - 100000000 WHERE id = 1")
		b.has("/api/sizing/mail?workers=2", `"longest_run_seconds":200`)
		time.Sleep(time.Minute)
		b.has("/api/sizing/mail?workers=3", `"longest_run_seconds":300`)
	})
}

func TestSizingFromAveragesSaysThatWorkIsMissing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setupSizing(t)
		b.addRuns(100, time.Second)
		b.exec(fmt.Sprintf("INSERT INTO waybill_tally (minute, receiver, succeeded) VALUES (%d, 'mail.receipt', 500)",
			time.Now().Add(-time.Hour).Truncate(time.Minute).UnixMicro()))
		const want = "The history lacks 400 of the 500 deliveries"
		b.has("/sizing/mail?question=steady", want)
		b.has("/api/sizing/mail?workers=2", `"doubt":"`+want)
	})
}

// A script that scales by the current load must still be able to scale down.
func TestSizingTrustsTheAveragesOfAShortRetention(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setupSizing(t)
		b.addRuns(100, time.Second)
		b.exec(fmt.Sprintf("INSERT INTO waybill_tally (minute, receiver, succeeded) VALUES (%d, 'mail.receipt', 500)",
			time.Now().Add(-12*time.Hour).Truncate(time.Minute).UnixMicro()))
		time.Sleep(time.Hour)
		if got := b.has("/api/sizing/mail?workers=2"); strings.Contains(got, `"doubt"`) {
			t.Errorf("for the current load: %s", got)
		}
		b.has("/api/sizing/mail?wait=5", `"doubt":"The history lacks all 500 deliveries`)
	})
}
