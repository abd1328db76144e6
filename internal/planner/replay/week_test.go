package replay

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/planner/coverage"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

const (
	anHour = 3600.0
	aDay   = 24 * anHour
)

// recordedWeek writes the history and the tally of a lane whose runs never waited. Its times are seconds since a week
// ago. The receiver "other" is in another lane, and "letter" is the former name of "mail".
type recordedWeek struct {
	db    *stores.Database
	store store.Store
	start time.Time
	runs  []recordedRun
}

type recordedRun struct {
	receiver string
	due, run float64
	lag      float64 // of the tally
	counts   int     // in the tally
	deleted  bool    // from the history
}

func newRecordedWeek(db *stores.Database) *recordedWeek {
	reg := waybill.NewRegistry("shop")
	reg.AddLane("other", waybill.LaneOptions{})
	for _, key := range []string{"mail", "report", "other"} {
		receiver := waybill.Receiver{Key: key, Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil }}
		if key == "other" {
			receiver.Lane = key
		}
		reg.Add(receiver)
	}
	reg.Rename("letter", "mail")
	return &recordedWeek{db: db, store: db.Open(reg), start: time.Now().Truncate(time.Minute).Add(-coverage.Week)}
}

// daily adds n runs to each day, which become due evenly during a length of time.
func (w *recordedWeek) daily(receiver string, n int, from, length, run float64) {
	for day := range 7 {
		for i := range n {
			due := float64(day)*aDay + from + length*float64(i)/float64(n)
			w.runs = append(w.runs, recordedRun{receiver: receiver, due: due, run: run, counts: 1})
		}
	}
}

func (w *recordedWeek) change(change func(*recordedRun)) {
	for i := range w.runs {
		change(&w.runs[i])
	}
}

func (w *recordedWeek) write() {
	at := func(seconds float64) time.Time { return w.start.Add(time.Duration(seconds * float64(time.Second))) }
	column, digest := ", target_digest", stores.Pick(w.db, map[string]string{"postgres": ", ''", "sqlite": ", x''", "mysql": ""})
	if digest == "" {
		column = ""
	}
	slices.SortFunc(w.runs, func(a, b recordedRun) int { return cmp.Compare(a.due+a.run, b.due+b.run) })
	var rows, tallies []string
	counts := map[string]int{}
	for i, r := range w.runs {
		counts[fmt.Sprintf("%s, '%s'", w.db.Time(at(r.due+r.run+r.lag).Truncate(time.Minute)), r.receiver)] += r.counts
		if !r.deleted {
			rows = append(rows, fmt.Sprintf("(%d, 1, '%s', '', 'succeeded', 1, 1, 20, '', %s, %[3]s, %[3]s, %s%s)",
				1000+i, r.receiver, w.db.Time(at(r.due)), w.db.Time(at(r.due+r.run)), digest))
		}
	}
	for key, n := range counts {
		tallies = append(tallies, fmt.Sprintf("(%s, %d)", key, n))
	}
	for some := range slices.Chunk(rows, 1000) {
		w.db.Exec(`INSERT INTO #history (delivery_id, event_id, receiver, target, outcome, attempts, starts, max_attempts,
			claimed_by, due_at, enqueued_at, taken_at, ended_at` + column + ") VALUES " + strings.Join(some, ","))
	}
	for some := range slices.Chunk(tallies, 1000) {
		w.db.Exec("INSERT INTO #tally (minute, receiver, succeeded) VALUES " + strings.Join(some, ","))
	}
}

func (w *recordedWeek) read(t *testing.T, within budget, since time.Time) *Trace {
	t.Helper()
	trace, err := within.read(t.Context(), w.store, waybill.DefaultLane, since, time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	return trace
}

func TestAPeriodCanEndBeforeNow(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newRecordedWeek(stores.SQLite(t))
		w.daily("mail", 200, anHour, anHour, 2)
		for i := range 1000 { // an import on the last day
			w.runs = append(w.runs, recordedRun{receiver: "mail", due: 6.5*aDay + float64(i)/100, run: 2, counts: 1})
		}
		w.write()
		for _, within := range []budget{{10_000, 10_000}, {700, 10_000}} { // all rows, and a sample
			trace, err := within.read(t.Context(), w.store, waybill.DefaultLane, time.Time{}, w.start.Add(6*24*time.Hour))
			if err != nil {
				t.Fatal(err)
			}
			runs := float64(len(trace.Jobs))
			if trace.Minutes != nil {
				runs = math.Round(sum(trace.Minutes))
			}
			if late := slices.ContainsFunc(trace.Jobs, func(job Job) bool { return job.Due > 6*aDay }); runs != 1200 || late {
				t.Errorf("%+v: the six days have %v runs, want 1200; some are later: %t", within, runs, late)
			}
		}
	})
}
