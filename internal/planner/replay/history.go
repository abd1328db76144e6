package replay

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/planner/coverage"
	"github.com/waybill-go/waybill/internal/status/figures"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const fewestRuns = coverage.FewestRuns

// budget limits a reading, whatever the size of the history.
type budget struct {
	rows int   // of the lane
	ids  int64 // the rows of all lanes, which the database has to look through
}

// OfLane reads the traffic of a lane that became due in a period. By default, that begins a week ago and ends now.
func OfLane(ctx context.Context, st store.Store, lane string, since, until time.Time) (*Trace, error) {
	return budget{rows: 140_000, ids: 1_050_000}.read(ctx, st, lane, since, until)
}

// reader reads one Trace.
type reader struct {
	budget
	table      figures.Table
	books      *coverage.Books
	since, now time.Time
	trace      Trace

	names     []string         // of the receivers, including former ones
	receivers map[string]int32 // by those names
	keys      map[key]int32
	due       int64 // runs that are waiting now
}

type key struct {
	receiver int32
	target   string
}

// stretch is all of a lane's work that ended in a period.
type stretch struct {
	from, to time.Time
	work     []figures.Work
}

func (b budget) read(ctx context.Context, st store.Store, lane string, since, until time.Time) (*Trace, error) {
	state, err := read.BacklogOf(ctx, st, read.Quick)
	if err == nil {
		err = read.CheckPeriod(cmp.Or(since, state.At.Add(-coverage.Week)), until)
	}
	if err != nil {
		return nil, err
	}
	r := reader{budget: b, table: figures.TableOf(st), now: state.At}
	r.describe(state, lane)
	if !until.IsZero() && until.Before(r.now) {
		r.now, r.due, r.trace.Until = until, 0, until
	}
	if r.books, err = coverage.Open(ctx, st, state, lane, since, mostSums); err != nil {
		return nil, err
	}
	ids, err := r.checkBooks(ctx)
	if err != nil {
		return nil, err
	}
	if ids.Len() == 0 || len(r.names) == 0 || !r.since.Before(r.now) {
		return nil, whyTooFew(r.books)
	}
	stretches, err := r.stretches(ctx, ids)
	if err != nil {
		return nil, err
	}
	t := &r.trace
	t.Length = r.seconds(r.now)
	for _, s := range stretches {
		if !r.trace.Until.IsZero() {
			s.to = clock.Earliest(s.to, r.now)
		}
		t.Jobs = append(t.Jobs, r.jobsOf(s)...)
		t.Periods = append(t.Periods, Period{max(0, r.seconds(s.from)), r.seconds(s.to)})
	}
	t.Jobs = slices.DeleteFunc(t.Jobs, func(job Job) bool { return !r.trace.Until.IsZero() && job.Due > t.Length })
	slots, _ := state.Slots(lane)
	t.trimAcks(slots)
	if t.guessRuns() < fewestRuns || t.Count(Retry)+t.Count(Earlier) == len(t.Jobs) {
		return nil, whyTooFew(r.books)
	}
	return t, r.findOutages(ctx, st)
}

// describe notes the lane's receivers and workers.
func (r *reader) describe(state *read.Backlog, lane string) {
	t := &r.trace
	t.Lane, r.receivers, r.keys = lane, map[string]int32{}, map[key]int32{}
	for i, receiver := range state.ReceiversOf(lane) {
		t.Receivers = append(t.Receivers, Receiver{Name: receiver.Name})
		if receiver.Flow != nil {
			t.Receivers[i].Rules = receiver.Flow.Rules
			if others := state.SharedWith(receiver.Flow); len(others) > 0 {
				t.Doubts = append(t.Doubts, fmt.Sprintf("The waits may be longer than this answer says, because it assumes "+
					"that %s has its rate to itself, although it shares it with %s.", receiver.Name, phrase.List(others)))
			}
		}
		for _, name := range state.Renames.Keys(receiver.Key) {
			r.names, r.receivers[name] = append(r.names, name), int32(i)
		}
		r.due += receiver.RunsFor(receiver.Due)
	}
	isOther := func(name string) bool { return name != lane && len(state.ReceiversOf(name)) > 0 }
	for _, process := range state.Processes {
		if process.Kind == "worker" && slices.Contains(process.Lanes, lane) {
			t.SlotsSince = clock.Latest(t.SlotsSince, process.StartedAt)
			t.WorkerSlots = append(t.WorkerSlots, process.Slots)
			t.SharesWorkers = t.SharesWorkers || slices.ContainsFunc(process.Lanes, isOther)
		}
	}
}

// stretches reads the whole range if the budget allows it, and otherwise its busiest periods. It sets the trace's Start.
func (r *reader) stretches(ctx context.Context, ids figures.IDs) ([]stretch, error) {
	unfinished, err := r.table.UnfinishedWork(ctx, r.names, r.rows/2)
	if err != nil {
		return nil, err
	}
	hasAll := len(unfinished) < r.rows/2
	unfinished = slices.DeleteFunc(unfinished, func(w figures.Work) bool { return !r.trace.Until.IsZero() && w.DueAt.After(r.now) })
	unfinished = r.asCalls(unfinished)
	if ids.Len() <= r.ids && hasAll {
		work, err := r.table.WorkIn(ctx, r.names, ids, r.rows)
		if err != nil {
			return nil, err
		}
		if len(work) < r.rows {
			work = append(work, unfinished...)
			r.trace.Start = r.firstDue(work)
			return []stretch{{r.since, r.now, work}}, nil
		}
	}
	return r.sample(ctx, ids, unfinished)
}

// firstDue returns when the traffic begins, because a lane can be younger than the period.
func (r *reader) firstDue(work []figures.Work) time.Time {
	first := r.now
	for _, w := range work {
		if w.DueAt.Before(first) && (w.EndedAt.IsZero() || w.EndedAt.After(r.since)) {
			first = w.DueAt
		}
	}
	return clock.Latest(first, r.since)
}

func (r *reader) seconds(at time.Time) float64 { return at.Sub(r.trace.Start).Seconds() }

// jobsOf turns rows into jobs. Each row takes a slot of its own: see asCalls.
func (r *reader) jobsOf(s stretch) []Job {
	jobs := make([]Job, 0, len(s.work))
	lastEnd := make(map[int64]time.Time, len(s.work)) // by delivery
	for _, w := range s.work {
		ended, hasRun := lastEnd[w.DeliveryID]
		lastEnd[w.DeliveryID] = w.EndedAt
		w.Repeated = w.Repeated || (hasRun && !w.DueAt.After(ended)) // an operator's retry is due anew
		endedMeanwhile := w.EndedAt.IsZero() && ended.After(clock.Latest(w.DueAt, w.EnqueuedAt))
		if endedMeanwhile || (w.Expired && w.Repeated) || (!w.EndedAt.IsZero() && w.EndedAt.Before(s.from)) {
			continue
		}
		jobs = append(jobs, r.jobOf(w, s.from))
	}
	return jobs
}

func (r *reader) jobOf(w figures.Work, from time.Time) Job {
	job := Job{Receiver: r.receivers[w.Receiver], Guessed: true, delivery: w.DeliveryID}
	due, waitedUntil := w.DueAt, w.TakenAt
	switch {
	case w.Expired:
		job.Kind, waitedUntil = Expired, w.EndedAt
	case w.TakenAt.IsZero():
		job.Kind, waitedUntil = Waiting, r.now
	case w.EndedAt.IsZero():
		job.Run = max(0, r.now.Sub(w.TakenAt).Seconds())
	default:
		job.Run, job.Guessed = max(0, w.EndedAt.Sub(w.TakenAt).Seconds()), false
	}
	if w.Repeated { // the history doesn't say when the backoff ended, but a relay claims a row soon after that
		job.Kind, due = Retry, clock.Latest(due, clock.EarliestSet(w.EnqueuedAt, w.TakenAt))
	} else if due.Before(from) {
		job.Kind = Earlier
	}
	job.Due, job.Waited = r.seconds(due), max(0, waitedUntil.Sub(due).Seconds())
	rules := &r.trace.Receivers[job.Receiver].Rules
	if !rules.Keyed && stored.OfOutbox(w.Receiver) {
		w.Target = "" // it only describes the task
	}
	if k := (key{job.Receiver, w.Target}); w.Target != "" || rules.Ordered {
		if r.keys[k] == 0 {
			r.keys[k] = int32(len(r.keys) + 1)
		}
		job.Key = r.keys[k]
	}
	return job
}

// asCalls leaves one unfinished delivery for each call that a waybill.OnMany receiver will need. The history needs no
// such step, because only a call's first delivery has the times of a run.
func (r *reader) asCalls(unfinished []figures.Work) []figures.Work {
	seen := map[key]int{}
	return slices.DeleteFunc(unfinished, func(w figures.Work) bool {
		k := key{r.receivers[w.Receiver], w.Target}
		size := r.trace.Receivers[k.receiver].Rules.MaxEvents
		if size <= 1 || w.Target == "" {
			return false
		}
		seen[k]++
		return seen[k]%size != 1
	})
}
