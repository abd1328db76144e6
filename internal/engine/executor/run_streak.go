package executor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/calls"
	"github.com/waybill-go/waybill/internal/storage/flow"
	"github.com/waybill-go/waybill/store"
)

// The error of a whole call doesn't say whether one event is bad or the destination is down. Splitting the call at once
// is right for the first, but would break the backlog into single events in the second. So a worker splits, and watches
// the result: if several different events fail on their own and nothing succeeds in between, it assumes an outage. It
// counts that for each key and for the whole receiver, because a single tenant can be down too. Unavailable from several
// keys is evidence enough, because keys take turns, and would all be split before the first event is alone.
//
// Only a delivery's first failure counts, because the retries of known bad events say nothing about the destination.
// Each worker counts for itself, so a larger fleet has a few more single calls at the start of an outage.
const (
	outageAfter = 3
	// callsPerRound is how many full calls of a key may fail in a row during an outage before the key rests.
	callsPerRound = 8
	// forgetStreakAfter lets a worker doubt the outage again, even if it hasn't seen any call succeed.
	forgetStreakAfter = time.Minute
)

// doubt is what is known about the failure of an unordered OnMany receiver beyond the run itself. Its times are by the
// database's clock.
type doubt struct {
	outageSince time.Time // zero unless the destination seems to be down
	endsRound   bool      // during an outage, the key has run out of events or has had its callsPerRound
	// waitsWhole is set if a costly call has returned Unavailable, and nothing suggests yet that one event is the cause.
	// A split would leave the backlog in about eight calls, whereas a probe's success shows the same a little later.
	waitsWhole bool
	// splitAt is set if a delivery has failed on its last attempt, and nothing has been seen to succeed since the call
	// whose split left it alone.
	splitAt time.Time
}

// streak is the first failures since the last success.
type streak struct {
	began, last time.Time
	alone       []int64   // up to outageAfter deliveries
	unavailable []string  // up to outageAfter keys
	calls       int       // in this round
	succeededAt time.Time // when that run began
}

// failedRun is a failure that may belong to an outage.
type failedRun struct {
	*waybill.Delivery
	call          *call // nil if the delivery ran alone
	ended         time.Time
	isUnavailable bool
	parkedSince   time.Time // zero unless an earlier run has returned Unavailable too
}

type streaks struct {
	mu      sync.Mutex
	of      map[receiverKey]*streak // the empty key stands for the whole receiver
	sweptAt time.Time
}

// weigh takes note of a run, and returns what its judge needs to know. d is r.delivery, or a copy.
func (e *Executor) weigh(r *run, d *waybill.Delivery, o outcome) doubt {
	if r.receiver.MaxEvents <= 1 || r.receiver.Flow.Ordered || d.Target == "" {
		return doubt{}
	}
	ended := d.ClaimedAt.Add(o.took)
	if o.kind == succeeded || (r.call != nil && r.call.failures != nil && len(r.call.failures) <= len(r.call.Followers)) {
		e.streaks.noteSuccess(d, r.call != nil && len(r.call.failures) > 0, ended)
		return doubt{}
	}
	if o.kind != failed || !o.failure.mayBeOutage() {
		return doubt{}
	}
	f := failedRun{Delivery: d, call: r.call, ended: ended, isUnavailable: o.failure.DeferredAs == store.Unavailable}
	if since := cmp.Or(o.failure.Since, d.DeferredAt); f.isUnavailable && since.Before(ended) { // a snooze doesn't count
		f.parkedSince = since
	}
	found, succeededAt := e.streaks.noteFailure(f)
	if f.isUnavailable && r.call != nil && r.call.Limit == 0 && isCostly(r.receiver, o.took) {
		found.waitsWhole = f.parkedSince.IsZero() || succeededAt.Before(f.parkedSince)
	}
	if r.call == nil && d.Attempt >= d.MaxAttempts && !o.failure.Deferred {
		ctx, cancel := context.WithTimeout(e.runs, d.Lease/20)
		defer cancel()
		if split, err := calls.LastSplit(ctx, e.store, d.ID); err == nil && split.At.After(succeededAt) { // or it just counts
			found.splitAt = split.At
		}
	}
	return found
}

// isCostly reports whether a key can have one call a second at most.
func isCostly(receiver *waybill.Receiver, took time.Duration) bool {
	rules := flow.Declared(receiver)
	isLow := func(rate float64) bool { return rate > 0 && rate <= 1 }
	return took >= time.Second || isLow(rules.Limit.Rate) || isLow(rules.PerKey.Rate)
}

// noteSuccess only remembers keys that have had failures, because there can be millions of others.
func (s *streaks) noteSuccess(d *waybill.Delivery, hasFailures bool, ended time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range []receiverKey{{d.Receiver, ""}, {d.Receiver, d.Target}} {
		if hasFailures || s.of[key] != nil {
			*s.streakOf(key, ended) = streak{last: ended, succeededAt: d.ClaimedAt}
		}
	}
}

// streakOf needs the lock. It also deletes the streaks that haven't changed for an hour, which outlasts a call that hangs.
func (s *streaks) streakOf(key receiverKey, now time.Time) *streak {
	if now.Sub(s.sweptAt).Abs() > time.Hour {
		maps.DeleteFunc(s.of, func(_ receiverKey, k *streak) bool { return k.last.Before(s.sweptAt) })
		s.sweptAt = now
	}
	if s.of[key] == nil {
		s.of[key] = &streak{}
	}
	return s.of[key]
}

// noteFailure also returns the last success of the delivery's key.
func (s *streaks) noteFailure(f failedRun) (found doubt, succeededAt time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ofReceiver, ofKey := s.streakOf(receiverKey{f.Receiver, ""}, f.ended), s.streakOf(receiverKey{f.Receiver, f.Target}, f.ended)
	for _, k := range []*streak{ofReceiver, ofKey} {
		if k.add(f); k.isOutage() {
			found.outageSince = k.began
		}
	}
	if f.call != nil && !found.outageSince.IsZero() {
		ofKey.calls++
		if found.endsRound = f.call.HasAll || ofKey.calls == callsPerRound; found.endsRound {
			ofKey.calls = 0
		}
	}
	return found, ofKey.succeededAt
}

func (k *streak) isOutage() bool { return max(len(k.alone), len(k.unavailable)) == outageAfter }

func (k *streak) add(f failedRun) {
	if k.began.IsZero() || f.ClaimedAt.Sub(k.last).Abs() > forgetStreakAfter {
		*k = streak{began: f.ClaimedAt, last: f.ended, succeededAt: k.succeededAt}
	}
	if f.Attempt > 1 || !f.parkedSince.IsZero() {
		if f.isUnavailable && k.isOutage() { // probes find the good events, so splitting the backlog again would gain nothing
			k.last = f.ended
		}
		return
	}
	k.last = f.ended
	if f.call == nil && len(k.alone) < outageAfter && !slices.Contains(k.alone, f.ID) {
		k.alone = append(k.alone, f.ID)
	}
	if f.isUnavailable && len(k.unavailable) < outageAfter && !slices.Contains(k.unavailable, f.Target) {
		k.unavailable = append(k.unavailable, f.Target)
	}
}
