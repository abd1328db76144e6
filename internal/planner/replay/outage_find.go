package replay

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sort"

	"github.com/waybill-go/waybill/store"
)

// The history doesn't record outages, and forgets a pause when it ends, so this file infers them from the runs. There are
// two kinds. In a streak, every run of a receiver or of one key fails. In a stall, a receiver has work that order and
// limits would allow, and starts none of it although slots are free: it is paused, or no relay or worker is running.

const (
	shortestOutage = 10.0 // seconds; twice the longest pause that workers impose themselves
	promptly       = 1.0  // seconds; a delivery that starts this soon shows that a slot was free

	fewestFailures   = 3  // of a streak in which the receiver has returned Unavailable
	fewestDeliveries = 10 // of any other streak, because a few bad events look the same

	mostOutages  = 50   // of each kind; the longest ones count
	newestFailed = 1000 // attempts whose outcome is read, because no later run shows yet that they have failed
)

// stall is an outage without any runs.
type stall struct {
	Period
	receiver int32
}

// streak is a series of failed runs.
type streak struct {
	Period
	runs  []*Job
	ofKey bool
}

// findOutages sets the trace's Outages.
func (r *reader) findOutages(ctx context.Context, st store.Store) error {
	t := &r.trace
	jobs := t.byStart()
	failed, err := r.failedRuns(ctx, st, jobs)
	if err != nil {
		return err
	}
	for _, s := range t.streaks(jobs, failed) {
		if s.runs[0].inOutage && s.runs[len(s.runs)-1].inOutage { // its whole receiver was down
			continue
		}
		attempts, err := st.History(ctx, store.HistoryFilter{Delivery: s.runs[0].delivery})
		if err != nil {
			return err
		}
		if s.isOutage(attempts) {
			t.addOutage(Outage{s.Period, t.Receivers[s.runs[0].Receiver].Name})
			for _, run := range s.runs {
				run.inOutage = true
			}
		}
	}
	if t.Missing == "" { // otherwise the slots may have been busy with work that the trace lacks
		t.findStalls()
	}
	slices.SortFunc(t.Outages, func(a, b Outage) int { return cmp.Compare(a.From, b.From) })
	return nil
}

// failedRuns returns the runs after which their delivery had to run again.
func (r *reader) failedRuns(ctx context.Context, st store.Store, byStart []*Job) (map[*Job]bool, error) {
	failed, last := map[*Job]bool{}, make(map[int64]*Job, len(byStart))
	for _, job := range byStart {
		if before := last[job.delivery]; before != nil && job.Kind == Retry {
			failed[before] = true
		}
		last[job.delivery] = job
	}
	newest, err := st.History(ctx, store.HistoryFilter{Receivers: r.names, Limit: newestFailed})
	for _, attempt := range newest {
		job := last[attempt.DeliveryID]
		if job != nil && attempt.Error != "" && math.Abs(r.seconds(attempt.TakenAt)-job.start()) < 0.001 {
			failed[job] = true
		}
	}
	return failed, err
}

// streaks returns those that are long enough for an outage, first of receivers and then of keys.
func (t *Trace) streaks(byStart []*Job, failed map[*Job]bool) []streak {
	var ofReceivers, ofKeys []streak
	for _, period := range t.Periods {
		open := map[[2]int32][]*Job{} // by receiver and key
		finish := func(group [2]int32, at float64) {
			runs := open[group]
			delete(open, group)
			if len(runs) < fewestFailures || runs[len(runs)-1].start()-runs[0].start() < shortestOutage {
				return
			}
			s := streak{Period{runs[0].start(), at}, runs, group[1] != 0}
			if !s.ofKey {
				ofReceivers = append(ofReceivers, s)
			} else if s.To-s.From < t.Length/2 { // a key that is always down is part of the usual load
				ofKeys = append(ofKeys, s)
			}
		}
		for _, job := range byStart {
			if job.Guessed || !period.has(job.start()) {
				continue
			}
			for _, group := range slices.Compact([][2]int32{{job.Receiver, 0}, {job.Receiver, job.Key}}) {
				if failed[job] {
					open[group] = append(open[group], job)
				} else if len(open) > 0 {
					finish(group, job.start())
				}
			}
		}
		for group, runs := range open {
			finish(group, runs[len(runs)-1].start()+runs[len(runs)-1].Run)
		}
	}
	period := func(s streak) Period { return s.Period }
	return append(longest(ofReceivers, period), longest(ofKeys, period)...)
}

// isOutage judges a streak by the attempts of its first delivery. A receiver that snoozes is doing its usual work.
func (s streak) isOutage(attempts []store.Attempt) bool {
	was := func(kind store.Deferral) bool {
		return slices.ContainsFunc(attempts, func(a store.Attempt) bool { return a.DeferredAs == kind })
	}
	deliveries := map[int64]bool{}
	for _, run := range s.runs {
		deliveries[run.delivery] = true
	}
	return was(store.Unavailable) || (!was(store.Snoozed) && !s.ofKey && len(deliveries) >= fewestDeliveries)
}

func (t *Trace) findStalls() {
	jobs := t.asItHappened().jobs
	slices.SortStableFunc(jobs, func(a, b Job) int { return cmp.Compare(a.start(), b.start()) })
	var found []stall
	for _, period := range t.Periods {
		found = append(found, stallsIn(period, jobs, len(t.Receivers))...)
	}
	t.stalls = longest(found, func(s stall) Period { return s.Period })
	for _, s := range t.stalls {
		outage := Outage{s.Period, t.Receivers[s.receiver].Name}
		if slices.ContainsFunc(t.stalls, func(other stall) bool { return other.receiver != s.receiver && other.overlaps(s.Period) }) {
			outage.Receiver = ""
		}
		t.addOutage(outage)
	}
}

// stallsIn looks at each job that starts while its receiver has nothing running.
func stallsIn(period Period, byStart []Job, receivers int) (found []stall) {
	type activity struct{ started, busyUntil float64 }
	lane, own := period.From, slices.Repeat([]activity{{period.From, period.From}}, receivers)
	var free []float64 // times at which a slot is known to have been free
	for i := range byStart {
		job := &byStart[i]
		start, receiver := job.start(), &own[job.Receiver]
		isBlocked := job.Kind == Waiting && job.Key != 0 && job.ready < receiver.started // others have passed it
		if start > period.To+promptly || job.Kind == Expired || isBlocked {
			continue
		}
		if start-lane >= shortestOutage || (job.Kind == Started && job.Waited < promptly) {
			free = append(free, start)
		}
		idleFrom := max(job.ready, receiver.busyUntil)
		if start-idleFrom >= shortestOutage && sort.SearchFloat64s(free, idleFrom+promptly) < len(free) {
			found = append(found, stall{Period{max(job.ready, receiver.started), start}, job.Receiver})
		}
		receiver.started, receiver.busyUntil = max(receiver.started, start), max(receiver.busyUntil, start+job.Run)
		lane = max(lane, start+job.Run)
	}
	return found
}

// addOutage joins the outages of a receiver that overlap, such as those of its keys.
func (t *Trace) addOutage(added Outage) {
	t.Outages = slices.DeleteFunc(t.Outages, func(o Outage) bool {
		joins := o.Receiver == added.Receiver && o.overlaps(added.Period)
		if joins {
			added.Period = Period{min(o.From, added.From), max(o.To, added.To)}
		}
		return joins
	})
	t.Outages = append(t.Outages, added)
}

func longest[T any](all []T, periodOf func(T) Period) []T {
	slices.SortFunc(all, func(a, b T) int {
		p, q := periodOf(a), periodOf(b)
		return cmp.Or(cmp.Compare(q.To-q.From, p.To-p.From), cmp.Compare(p.From, q.From))
	})
	return all[:min(len(all), mostOutages)]
}

func (p Period) overlaps(other Period) bool { return p.From <= other.To && other.From <= p.To }
