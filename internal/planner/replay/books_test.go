package replay

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func TestTheHistoryIsComparedWithTheTally(t *testing.T) {
	t.Parallel()
	keep := func(length float64) func(*recordedRun) {
		return func(r *recordedRun) { r.deleted = r.due < 7*aDay-length }
	}
	deleteReports := func(r *recordedRun) { r.deleted = r.receiver == "report" }
	for name, test := range map[string]struct {
		change    func(*recordedRun)
		since     time.Duration
		want      string  // in Missing
		days      float64 // that are replayed
		sampled   bool    // it also holds if the history is too large to add up
		eachStore bool
	}{
		"healthy":            {change: func(*recordedRun) {}, days: 7, sampled: true},
		"a young lane":       {change: func(r *recordedRun) { r.deleted = r.due < 6.7*aDay; r.counts = map[bool]int{false: 1}[r.deleted] }},
		"a late tally":       {change: func(r *recordedRun) { r.lag = 25 }, days: 7, sampled: true, eachStore: true},
		"a very late tally":  {change: func(r *recordedRun) { r.lag = 600 }, days: 7},
		"lost counts":        {change: func(r *recordedRun) { r.counts = int(r.due) % 2 }, days: 7, sampled: true},
		"a repeated count":   {change: func(r *recordedRun) { r.counts = map[bool]int{true: 5, false: 1}[r.due == 3*aDay+200] }, days: 7},
		"a day's retention":  {change: keep(aDay), days: 1},
		"3 days' retention":  {change: keep(3 * aDay), days: 3, sampled: true},
		"a period it covers": {change: keep(12 * anHour), since: 11 * time.Hour},
		"a renamed receiver": {change: func(r *recordedRun) {
			if r.receiver == "mail" && r.due < 4*aDay {
				r.receiver = "letter"
			}
		}, days: 7, sampled: true},

		"a receiver's events are deleted": {change: deleteReports, want: "that report finished", sampled: true, eachStore: true},
		"it says how many":                {change: deleteReports, want: "lacks all 280 deliveries"},
		"a few of a receiver's are deleted": {
			change: func(r *recordedRun) { r.deleted = r.run == 600 }, want: "lacks 7 of the 1,407 deliveries that mail finished",
		},
		"12 hours' retention":        {change: keep(12 * anHour), want: "Pass --since 12h"},
		"a period beyond the prunes": {change: keep(3 * aDay), since: 5 * 24 * time.Hour, want: "Pass --since 71h"},
		"one receiver has a shorter retention": {
			change: func(r *recordedRun) { r.deleted = r.receiver == "mail" && r.due < 5*aDay }, want: "Pass --since 47h",
		},
		"the busiest day is pruned": {change: func(r *recordedRun) {
			if r.deleted = r.due < 4*aDay; r.due < aDay {
				r.counts = 10
			}
		}, want: "Pass --since 71h"},
	} {
		run := func(t *testing.T, db *stores.Database) {
			w := newRecordedWeek(db)
			w.daily("mail", 200, 200, aDay-400, 0.2)
			w.daily("mail", 1, 3*anHour, 0, 600)
			w.daily("report", 40, 18*anHour, 60, 60)
			w.change(test.change)
			w.write()
			var since time.Time
			if test.since > 0 {
				since = time.Now().Add(-test.since)
			}
			budgets := []budget{{100_000, 100_000}, {700, 100_000}}
			if test.sampled {
				budgets = append(budgets, budget{100_000, 700})
			}
			for _, within := range budgets {
				trace := w.read(t, within, since)
				if !strings.Contains(trace.Missing, test.want) || (test.want == "" && trace.Missing != "") {
					t.Errorf("within %v: got %q, want %q", within, trace.Missing, test.want)
				}
				if days := trace.Length / aDay; test.days > 0 && (days < test.days-0.1 || days > test.days+0.1) {
					t.Errorf("within %v: %.2f days are replayed, want %g", within, days, test.days)
				}
			}
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if test.eachStore {
				stores.Each(t, run)
			} else {
				bubble.Test(t, func(t *testing.T) { run(t, stores.SQLite(t)) })
			}
		})
	}
}

func TestALaneWithoutAnyHistorySaysWhatWasCounted(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		w := newRecordedWeek(db)
		w.daily("mail", 10, 200, aDay-400, 1)
		w.change(func(r *recordedRun) { r.deleted = true })
		w.write()
		_, err := OfLane(t.Context(), w.store, waybill.DefaultLane, time.Time{}, time.Time{})
		if !errors.Is(err, ErrTooFew) || !strings.Contains(err.Error(), "lacks all 70 deliveries") {
			t.Errorf("got %v", err)
		}
	})
}
