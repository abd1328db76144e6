package planner

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/sizing"
)

const missingWork = "The history lacks 900 of the 1,600 deliveries."

// weekOfBursts returns a lane whose workers have 5 slots each. Every day, 100 runs of a second are due at once, so it
// takes 17 slots to start 99 of them within 5 s.
func weekOfBursts(workers int) (*replay.Trace, Question) {
	slots := 5 * workers
	trace := &replay.Trace{Start: start, Length: 7 * day, Lane: "mail", Receivers: []replay.Receiver{{Name: "mail"}}}
	for i := range 700 {
		trace.Jobs = append(trace.Jobs, replay.Job{Due: hour + day*float64(i/100), Run: 1, Waited: float64(i % 100 / slots)})
	}
	q := Question{Load: sizing.NewLoad(0), Wait: 5 * time.Second, Running: slots, Workers: Workers{Receivers: 1, Processes: workers}}
	q.Load.Workers, q.Load.Run, q.Load.Arrivals = slots, time.Second, 1
	q.Live = &Lane{Lane: "mail"}
	return trace, q
}

func replayOf(t *testing.T, trace *replay.Trace, q Question) *Report {
	t.Helper()
	var forecast *Report
	if q.Live != nil {
		current := q
		current.Wait = 0
		forecast = mustAnswer(t, current)
	}
	p, err := newReplay(q, trace, 1, q.Workers)
	if err != nil {
		t.Fatal(err)
	}
	return Request{}.combine(forecast, p)
}

func TestAReplayGivesOneAnswer(t *testing.T) {
	t.Parallel()
	type trace = replay.Trace
	const confident = "Run 4 workers with 5 slots each. 99% of the deliveries would then have started within 5s."
	const slow = "With today's 1 worker, the p99 wait comes to 19s."
	paused := func(tr *trace, _ *Question) {
		for i := range tr.Jobs {
			tr.Jobs[i].Waited += 60
		}
	}
	lacking := func(tr *trace, _ *Question) { tr.Missing = missingWork }
	asFile := func(tr *trace, q *Question) {
		tr.Lane, *q = "", Question{Load: sizing.NewLoad(0), Wait: q.Wait}
	}
	for name, c := range map[string]struct {
		workers int
		changes []func(*trace, *Question)
		lines   []string // the beginnings of the first ones
		doubt   bool
		check   string
	}{
		"enough":  {workers: 10, lines: []string{confident, "With today's 10 workers, the p99 wait comes to 1s."}},
		"too few": {workers: 1, lines: []string{confident, slow}, check: "fails"},
		"a backlog and a limit right now": {workers: 1, changes: []func(*trace, *Question){func(_ *trace, q *Question) {
			q.Load.Backlog, q.Load.Arrivals, q.Live.Limits = 500, 20, "mail: 3 deliveries have a paused key; more workers do not help"
		}}, lines: []string{confident, slow, "mail: 3 deliveries have a paused key."}, check: "fails"},
		"falling behind since a minute": {workers: 10, changes: []func(*trace, *Question){func(_ *trace, q *Question) {
			q.Live.Due, q.Live.Arrivals, q.Live.Load.Run = 60, 2, 40*time.Second
		}}, lines: []string{"Right now, more work is arriving", confident}, doubt: true},
		"an outage": {workers: 10, changes: []func(*trace, *Question){func(tr *trace, _ *Question) {
			tr.Outages = []replay.Outage{{Period: replay.Period{From: 9 * hour, To: 9*hour + 40}, Receiver: "mail"}}
		}}, lines: []string{
			confident, "With today's",
			"The answer doesn't plan for outages, such as when mail couldn't deliver for 40s on Thursday, Jan 1 at 09:00 UTC.",
		}},
		"a pause": {workers: 10, changes: []func(*trace, *Question){paused}, lines: []string{
			"Don't rely on this answer: the measured p99 wait was 1m1s, but the replay gives 1s for today's 10 workers.",
			"The replay suggests 4 workers with 5 slots each", "The cause can be",
		}, doubt: true, check: "unknown"},
		"a goal that was just missed": {workers: 4, changes: []func(*trace, *Question){func(tr *trace, q *Question) {
			q.Wait = 4200 * time.Millisecond
			for i := range tr.Jobs {
				tr.Jobs[i].Waited += 0.5
			}
		}}, lines: []string{
			"Don't rely on this answer: the measured p99 wait was 4.5s, but the replay gives 4s",
			"The replay suggests 4 workers", "The difference is small",
		}, doubt: true, check: "unknown"},
		"missing work": {workers: 10, changes: []func(*trace, *Question){lacking, paused},
			lines: []string{missingWork, "Run at least 10 workers with 5 slots each."}, doubt: true, check: "unknown"},
		"missing work, and too few": {workers: 1, changes: []func(*trace, *Question){lacking},
			lines: []string{missingWork, "Run at least 4 workers", "With today's 1 worker"}, doubt: true, check: "fails"},
		"a file with counts": {workers: 1, changes: []func(*trace, *Question){asFile, func(tr *trace, q *Question) {
			tr.Interval, q.Load.Workers = 60, 17
		}}, lines: []string{"This file can't show bursts shorter than 1m", "Run 2 workers with 10 slots each."}, doubt: true},
		"a file with a long run": {workers: 1, changes: []func(*trace, *Question){asFile, func(tr *trace, _ *Question) {
			tr.Jobs[len(tr.Jobs)-1].Run = 840
		}}, lines: []string{
			"Run 2 workers with 10 slots each. 99% of the jobs in this file would then have started within 5s.",
			"Raise the receiver's Timeout, because 1 run would exceed the default of 5m. The longest one takes 14m.",
		}, check: "unknown"},
	} {
		tr, q := weekOfBursts(c.workers)
		for _, change := range c.changes {
			change(tr, &q)
		}
		r := replayOf(t, tr, q)
		lines := slices.Concat(r.Paragraphs()...)
		text := strings.Join(lines, "\n")
		for i, want := range c.lines {
			if i >= len(lines) || !strings.HasPrefix(lines[i], want) {
				t.Errorf("%s: line %d isn't %q:\n%s", name, i+1, want, text)
			}
		}
		if other := regexp.MustCompile(`not help|Forecast|keep up|keeping up|never clears|\b17 slots`).FindString(text); other != "" && q.Live != nil {
			t.Errorf("%s: %q competes with the answer:\n%s", name, other, text)
		}
		if (r.Doubt == lines[0]) != c.doubt || (r.Doubt == "") == c.doubt {
			t.Errorf("%s: the doubt is %q", name, r.Doubt)
		}
		check := ""
		if Inconclusive(r) != "" {
			check = "unknown"
		} else if r.TooFewSlots() {
			check = "fails"
		}
		sheet := r.Sheet()
		if shown := sheet.Title + " " + sheet.Subtitle; !strings.Contains(shown, strings.Join(r.answer(), " ")) {
			t.Errorf("%s: the picture says %q", name, shown)
		}
		if check != c.check {
			t.Errorf("%s: the check is %q", name, check)
		}
	}
}

// Every delivery has waited half a second longer than in the replay, which gives 4 s for a goal of 4.2 s.
func TestANarrowMissOnlyCallsForWorkersThatWouldHelp(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		workers, slots int
		ordered        bool
		helps, passes  bool
	}{
		"today's workers":        {workers: 4, slots: 20, helps: true},
		"a plan with one more":   {workers: 4, slots: 25, helps: true, passes: true},
		"order and idle workers": {workers: 10, slots: 50, ordered: true},
		"order and a plan":       {workers: 10, slots: 55, ordered: true},
	} {
		tr, q := weekOfBursts(c.workers)
		q.Wait, q.Load.Workers, tr.Receivers[0].Rules.Ordered = 4200*time.Millisecond, c.slots, c.ordered
		for i := range tr.Jobs {
			if tr.Jobs[i].Waited = float64(i%100/20) + 0.5; c.ordered {
				tr.Jobs[i].Key = int32(1 + i%20)
			}
		}
		r := replayOf(t, tr, q)
		text := strings.Join(r.answer(), "\n")
		if !r.Replay.Today.Disagrees || strings.Contains(text, "one more worker") != c.helps {
			t.Errorf("%s: the answer is:\n%s", name, text)
		}
		if unknown := Inconclusive(r); (unknown == "") != c.passes || r.TooFewSlots() {
			t.Errorf("%s: the check is inconclusive because %q, or it fails: %t", name, unknown, r.TooFewSlots())
		}
	}
}

func TestTodaysSlotsInFewerWorkersAreNotTodaysWorkers(t *testing.T) {
	t.Parallel()
	tr, q := weekOfBursts(4)
	running := q.Workers
	q.Processes, q.processesGiven, q.slotsGiven = 1, true, true
	p, err := newReplay(q, tr, 1, running)
	if err != nil {
		t.Fatal(err)
	}
	lines := p.answer()
	if !strings.HasPrefix(lines[0], "Run 1 worker with 20 slots.") || !strings.HasPrefix(lines[1], "With 20 slots,") {
		t.Errorf("got %q", lines)
	}
}

// Zero slots ask the planner to calculate them.
func TestAQuestionWithoutSlotsDoesNotDenyTheRunningWorkers(t *testing.T) {
	t.Parallel()
	for _, workers := range []int{0, 4} {
		tr, q := weekOfBursts(4)
		q.Running, q.Load.Workers = 5*workers, 0
		p, err := newReplay(q, tr, 1, q.Workers)
		if err != nil {
			t.Fatal(err)
		}
		q.Live, q.Load.Run, q.Load.Arrivals = &Lane{}, time.Second, 1
		forecast, err := fromAverages(q)
		if err != nil {
			t.Fatal(err)
		}
		for _, lines := range [][]string{p.answer(), slices.Concat(forecast.Paragraphs()...)} {
			if slices.Contains(lines, "No worker is running right now.") != (workers == 0) {
				t.Errorf("with %d workers, the answer is %q", workers, lines)
			}
		}
	}
}

func TestMissingWorkNeverScalesDown(t *testing.T) {
	t.Parallel()
	trace, q := weekOfBursts(10)
	trace.Missing = missingWork
	r := replayOf(t, trace, q)
	q.Wait = 0
	for _, r := range []*Report{r, Request{CurrentLoad: true}.combine(mustAnswer(t, q), r.Replay)} {
		text, err := json.Marshal(r)
		if err != nil || !strings.Contains(string(text), `"doubt":"`+missingWork) {
			t.Errorf("the doubt is missing in %s: %v", text, err)
		}
		if p := r.Replay; r.Slots != 50 || p.Needed != 50 || p.Workers != 10 {
			t.Errorf("want today's 10 workers and 50 slots, got %s", text)
		}
	}
	if regexp.MustCompile(`Needed: |more or fewer`).MatchString(r.Sheet().SVG()) {
		t.Error("a chart shows how few workers the replayed work needs")
	}
}

// The manual's test can't run this example, because it needs a week of history.
func TestTheManualsExampleOfAReplay(t *testing.T) {
	t.Parallel()
	trace, q := weekOfBursts(2)
	trace.Jobs, q.Running, q.Load.Workers = nil, 20, 20
	for i := range 7 * 300 {
		trace.Jobs = append(trace.Jobs, replay.Job{Due: 9*hour + day*float64(i/300), Run: 1, Waited: float64(i % 300 / 20)})
	}
	q.Load.Lease = 5 * time.Minute
	q.receivers = []Receiver{{Receiver: "mail.receipt", Runs: 2100, Longest: 1, Timeout: 30}}
	r, want := replayOf(t, trace, q), ""
	for _, lines := range r.Paragraphs() {
		want += strings.Join(lines, "\n  ") + "\n\n"
	}
	want += strings.Join(append(Measurements(r.Live, r), r.Input()), "\n")
	if page, err := os.ReadFile("../../docs/lease-sizing.md"); err != nil || !strings.Contains(string(page), want) {
		t.Errorf("lease-sizing.md lacks this output (%v):\n%s", err, want)
	}
}
