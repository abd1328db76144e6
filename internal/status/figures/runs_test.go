package figures_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/status/figures"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// writeRuns records an hour in which plain runs every 5 seconds. It waits for 2 s, and runs for as many milliseconds as
// the number of the minute. The receiver ordered runs only once, for 7 s, at the end of minute 40, and its worker counts
// that in the next minute. Ids have small gaps, and a large one after an old failure that a prune has left.
func writeRuns(b *backlog, begin time.Time) {
	var rows, tallies []string
	add := func(id int, receiver string, ended time.Time, ran time.Duration) {
		taken := ended.Add(-ran)
		digest := stores.Pick(b.db, map[string]string{"postgres": ", ''", "sqlite": ", x''", "mysql": ""})
		rows = append(rows, fmt.Sprintf("(%d, %[1]d, %[1]d, '%s', '', 'succeeded', 1, 1, 20, '', %s, %s, %s%s)",
			id, receiver, b.db.Time(taken.Add(-2*time.Second)), b.db.Time(taken), b.db.Time(ended), digest))
	}
	add(1, "plain", begin.Add(-30*24*time.Hour), time.Hour)
	for second := 0; second < 3600; second += 5 {
		id, at := 5_000_000+second/2, begin.Add(time.Duration(second)*time.Second)
		add(id, "plain", at, time.Duration(1+second/60)*time.Millisecond)
		if second == 40*60+55 {
			add(id+1, "ordered", at, 7*time.Second)
			tallies = append(tallies, fmt.Sprintf("(%s, 'ordered', 1)", b.db.Time(at.Add(5*time.Second))))
		}
		if second%60 == 0 {
			tallies = append(tallies, fmt.Sprintf("(%s, 'plain', 12)", b.db.Time(at)))
		}
	}
	rest := stores.Pick(b.db, map[string]string{
		"postgres": ", target_digest) OVERRIDING SYSTEM VALUE", "sqlite": ", target_digest)", "mysql": ")",
	})
	b.db.Exec("INSERT INTO " + b.db.Prefix + `history (id, delivery_id, event_id, receiver, target, outcome, attempts,
		starts, max_attempts, claimed_by, due_at, taken_at, ended_at` + rest + " VALUES " + strings.Join(rows, ", "))
	b.db.Exec("INSERT INTO " + b.db.Prefix + "tally (minute, receiver, succeeded) VALUES " + strings.Join(tallies, ", "))
}

// This test isn't parallel, because it changes the limit for the whole package.
func TestRunTimesOfASmallAndALargeHistory(t *testing.T) {
	for _, kind := range stores.Kinds() {
		t.Run(kind.Name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { checkRunTimes(openBacklog(t, kind.New(t), 1)) })
		})
	}
}

func checkRunTimes(b *backlog) {
	read := func(st store.Store, receiver string, span time.Duration) *console.RunTimes {
		report, err := ops.Status(b.Context(), st, nil)
		if err != nil {
			b.Fatal(err)
		}
		times, err := new(console.Histories).RunTimes(b.Context(), report, receiver, span)
		if err != nil {
			b.Fatal(err)
		}
		return times
	}
	if got := read(b.Store, "plain", time.Hour); got.Total.Run.Count != 0 || len(got.Periods) != 60 {
		b.Errorf("an empty history has %+v in %d periods", got.Total, len(got.Periods))
	}
	now, err := b.Now(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	writeRuns(b, now.Truncate(time.Minute).Add(-time.Hour))
	check := func(st store.Store, sampled bool, most int) {
		b.Helper()
		got := read(st, "plain", time.Hour)
		if runs := got.Total.Run.Count; got.Sampled != sampled || runs > most || (!sampled && runs != most) {
			b.Errorf("got %d runs and Sampled %t, want up to %d and %t", runs, got.Sampled, most, sampled)
		}
		for minute, period := range got.Periods {
			if want := (time.Duration(1+minute) * time.Millisecond).Seconds(); period.Run.P99 != want || period.Wait.Median != 2 {
				b.Errorf("minute %d has %+v, want runs of %g s after a wait of 2 s", minute, period, want)
			}
		}
	}
	check(b.Store, false, 720)
	for _, span := range []time.Duration{time.Hour, 7 * 24 * time.Hour} {
		if rare := read(b.Store, "ordered", span).Total.Run; rare.Count != 1 || rare.Median != 7 {
			b.Errorf("in %s, the rare receiver has %+v, want one run of 7 s", span, rare)
		}
	}
	defer func(usual int64) { figures.ScannedRuns = usual }(figures.ScannedRuns)
	figures.ScannedRuns = 360
	check(b.Store, true, 360)
}
