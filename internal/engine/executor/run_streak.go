package executor

import (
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
	isUnavailable := o.failure.DeferredAs == store.Unavailable
	found, succeededAt := e.streaks.noteFailure(d, r.call, isUnavailable, ended)
	if isUnavailable && r.call != nil && r.call.Limit == 0 && isCostly(r.receiver, o.took) {
		found.waitsWhole = d.DeferredAt.IsZero() || succeededAt.Before(d.DeferredAt)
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

// noteFailure also returns the last success of the delivery's key. c is nil if the delivery ran alone.
func (s *streaks) noteFailure(d *waybill.Delivery, c *call, isUnavailable bool, ended time.Time) (found doubt, succeededAt time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ofReceiver, ofKey := s.streakOf(receiverKey{d.Receiver, ""}, ended), s.streakOf(receiverKey{d.Receiver, d.Target}, ended)
	for _, k := range []*streak{ofReceiver, ofKey} {
		if k.add(d, c == nil, isUnavailable, ended); k.isOutage() {
			found.outageSince = k.began
		}
	}
	if c != nil && !found.outageSince.IsZero() {
		ofKey.calls++
		if found.endsRound = c.HasAll || ofKey.calls == callsPerRound; found.endsRound {
			ofKey.calls = 0
		}
	}
	return found, ofKey.succeededAt
}

func (k *streak) isOutage() bool { return max(len(k.alone), len(k.unavailable)) == outageAfter }

func (k *streak) add(d *waybill.Delivery, alone, isUnavailable bool, ended time.Time) {
	if k.began.IsZero() || d.ClaimedAt.Sub(k.last).Abs() > forgetStreakAfter {
		*k = streak{began: d.ClaimedAt, last: ended, succeededAt: k.succeededAt}
	}
	if d.Attempt > 1 || !d.DeferredAt.IsZero() {
		if isUnavailable && k.isOutage() { // probes find the good events, so splitting the backlog again would gain nothing
			k.last = ended
		}
		return
	}
	k.last = ended
	if alone && len(k.alone) < outageAfter && !slices.Contains(k.alone, d.ID) {
		k.alone = append(k.alone, d.ID)
	}
	if isUnavailable && len(k.unavailable) < outageAfter && !slices.Contains(k.unavailable, d.Target) {
		k.unavailable = append(k.unavailable, d.Target)
	}
}
