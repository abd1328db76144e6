package replay

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// Each day has most of its runs at 2:00, but most of its work later. A sample must need the slots of the whole week.
func TestASampleFindsTheSlowJobs(t *testing.T) {
	t.Parallel()
	const exact, estimated = 100_000, 2000 // ids
	ownReceiver := func(w *recordedWeek) { w.daily("report", 60, 15*anHour, 180, 60) }
	for name, test := range map[string]struct {
		add       func(*recordedWeek)
		ids       int64
		eachStore bool
	}{
		"of another receiver":          {ownReceiver, exact, true},
		"of another receiver, sampled": {ownReceiver, estimated, true},
		"of the same receiver":         {add: func(w *recordedWeek) { w.daily("mail", 60, 15*anHour, 180, 60) }, ids: exact},
		"of the same receiver, sampled": {
			add: func(w *recordedWeek) { w.daily("mail", 60, 15*anHour, 180, 60) }, ids: estimated,
		},
		"rare and very long": {add: func(w *recordedWeek) { w.daily("mail", 12, 15*anHour, 60, 3*anHour) }, ids: exact},
		"several times a day": {add: func(w *recordedWeek) {
			w.daily("report", 40, 6*anHour, 240, 60)
			w.daily("report", 60, 13*anHour, 180, 60)
			w.daily("mail", 30, 21*anHour, 180, 90)
		}, ids: exact},
		"among other lanes": {add: func(w *recordedWeek) {
			ownReceiver(w)
			w.daily("other", 600, 100, aDay-200, 1)
		}, ids: 5000},
	} {
		run := func(t *testing.T, db *stores.Database) {
			w := newRecordedWeek(db)
			w.daily("mail", 200, 100, aDay-200, 0.2)
			w.daily("mail", 150, 2*anHour, 120, 0.2)
			test.add(w)
			w.write()
			needed := func(trace *Trace) (n int) {
				demand := trace.Demand(1, 0)
				for n = 1; !demand.Meets(Slots{All: n, BesideIdle: n, OneReceiver: n}, 0.99, 5); n++ {
				}
				return n
			}
			sample := w.read(t, budget{1050, test.ids}, time.Time{})
			got, want := needed(sample), needed(w.read(t, budget{exact, exact}, time.Time{}))
			if want < 10 || got < want || got > want+2 || sample.Minutes == nil || len(sample.Jobs) > 1050 || sample.Missing != "" {
				t.Errorf("%d jobs in %v need %d slots, want %d. %s", len(sample.Jobs), sample.Periods, got, want, sample.Missing)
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
