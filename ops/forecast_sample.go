package ops

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/store"
)

const (
	// A sample has the newest rows of each table, so that a larger backlog costs no more.
	sampledAttempts = 5000
	sampledOwed     = 2000
	// The present rate is measured over presentSpan, or over presentRuns runs if that is longer.
	presentSpan = 30 * time.Second
	presentRuns = 10
	// enoughRows give a rate that chance changes little.
	enoughRows = 30
)

// sample has the newest attempts and owed deliveries, by receiver.
type sample struct {
	attempts map[string][]store.Attempt // newest first
	due      map[string][]time.Time
	// The sample is complete from these times on.
	attemptsFrom, dueFrom time.Time
}

func (r *Report) readSample(ctx context.Context, st store.Store) (*sample, error) {
	s := &sample{attempts: map[string][]store.Attempt{}, due: map[string][]time.Time{}}
	attempts, err := st.History(ctx, store.HistoryFilter{Limit: sampledAttempts})
	if err != nil {
		return nil, err
	}
	for _, attempt := range attempts {
		if !attempt.TakenAt.IsZero() && r.At.Sub(attempt.EndedAt) <= rateSpan {
			s.attempts[attempt.Receiver] = append(s.attempts[attempt.Receiver], attempt)
		}
	}
	if len(attempts) == sampledAttempts {
		s.attemptsFrom = attempts[len(attempts)-1].EndedAt
	}
	for _, status := range []waybill.Status{waybill.Pending, waybill.Queued} {
		owed, err := st.Deliveries(ctx, store.Filter{Status: status, Limit: sampledOwed})
		if err != nil {
			return nil, err
		}
		var first time.Time
		for _, delivery := range owed {
			if delivery.DueAt.Before(r.At) {
				s.due[delivery.Receiver] = append(s.due[delivery.Receiver], delivery.DueAt)
			}
			first = clock.EarliestSet(first, delivery.DueAt)
		}
		if len(owed) == sampledOwed {
			s.dueFrom = clock.Latest(s.dueFrom, first)
		}
	}
	return s, nil
}

// measure returns the paces of receivers that share slots. It leaves out those without a rate.
func (r *Report) measure(receivers []*Receiver, s *sample) (paces []*pace) {
	from := r.presentSince(receivers, s)
	for _, receiver := range receivers {
		f := &pace{Receiver: receiver, end: math.Inf(1)}
		f.measureRuns(s.attempts[receiver.Key], from, r.At)
		if r.drainsBacklog(receiver) {
			// At a high rate the sample is short. The averages are better once the burst is not in them.
			steady := r.At.Sub(receiver.waits) > rateSpan+time.Minute
			if f.out == 0 || steady && r.At.Sub(s.attemptsFrom) < presentSpan {
				f.out = receiver.DonePerMinute
			}
			f.left = receiver.backlog()
			f.in = f.arrivals(s, r.At, steady)
			if due := s.due[receiver.Key]; len(due) > 0 {
				f.newest = slices.MaxFunc(due, time.Time.Compare)
			}
		}
		if f.out > 0 {
			paces = append(paces, f)
		}
	}
	return paces
}

// presentSince returns since when receivers have shared their slots as they do now.
func (r *Report) presentSince(receivers []*Receiver, s *sample) time.Time {
	from := s.attemptsFrom
	span := presentSpan
	for _, receiver := range receivers {
		if attempts := s.attempts[receiver.Key]; r.drainsBacklog(receiver) && len(attempts) > 0 {
			span = max(span, presentRuns*averageRun(attempts))
			began := r.At // later than the burst after a pause or an outage
			for _, attempt := range attempts {
				if !attempt.TakenAt.Before(receiver.waits) {
					began = clock.EarliestSet(began, attempt.TakenAt)
				}
			}
			// The first receiver of a burst takes nearly all slots. They are divided when its runs end.
			if run := averageRun(attempts); r.At.Sub(began) >= 3*run {
				began = began.Add(run)
			}
			if r.At.Sub(began) >= backlogAfter {
				from = clock.Latest(from, began)
			}
		}
	}
	for _, process := range r.Processes {
		serves := process.Kind == "worker" && slices.Contains(process.Lanes, receivers[0].Lane)
		if serves && r.At.Sub(process.StartedAt) >= backlogAfter {
			from = clock.Latest(from, process.StartedAt)
		}
	}
	return clock.Latest(from, r.At.Add(-min(span, rateSpan)))
}

// measureRuns sets the rates and the slots from the attempts that ended between two times.
// The arrivals are right only without a backlog.
func (f *pace) measureRuns(attempts []store.Attempt, from, now time.Time) {
	attempts = slices.DeleteFunc(slices.Clone(attempts), func(a store.Attempt) bool {
		return a.EndedAt.Before(from) || a.EndedAt.After(now)
	})
	span := now.Sub(from)
	f.run = averageRun(attempts)
	if f.run <= 0 || span <= 0 {
		return
	}
	busy := float64(f.Running) * f.run.Minutes() / 2 // unfinished runs are half done
	settled := 0.0
	for _, attempt := range attempts {
		busy += attempt.EndedAt.Sub(clock.Latest(from, attempt.TakenAt)).Minutes()
		if waybill.Status(attempt.Outcome).Settled() {
			settled++
			if !attempt.DueAt.Before(from) {
				f.in += 1 / span.Minutes()
			}
		}
	}
	f.slots = busy / span.Minutes()
	if span < 3*f.run { // too few runs have ended in each slot
		f.slots = float64(max(f.Running, 1)) // it can have none just after a pause
	}
	f.out = f.slots / f.run.Minutes() * settled / float64(len(attempts))
}

// arrivals returns how many deliveries become due per minute beside a backlog. It looks only at
// the newer half of the wait, because the burst itself does not come again.
func (f *pace) arrivals(s *sample, now time.Time, steady bool) float64 {
	whole := time.Duration(min(math.Ceil(enoughRows/f.out), rateSpan.Minutes())) * time.Minute
	span := min(whole, now.Sub(f.waits)/2)
	if sampled := now.Sub(s.dueFrom); sampled < span {
		if f.InPerMinute != nil && (steady || sampled <= 0) {
			return *f.InPerMinute
		}
		span = max(sampled, time.Millisecond)
	}
	arrived := 0.0
	for _, due := range s.due[f.Key] {
		if now.Sub(due) <= span {
			arrived++
		}
	}
	return arrived / span.Minutes()
}

func averageRun(attempts []store.Attempt) (sum time.Duration) {
	for _, attempt := range attempts {
		sum += attempt.EndedAt.Sub(attempt.TakenAt)
	}
	return sum / time.Duration(max(1, len(attempts)))
}
