package problem

import (
	"fmt"
	"math"
	"time"

	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// Some programs want their work to expire: they send each user one nudge and drop the rest, or snooze for a payment that
// may never come. But such a receiver can also lack slots, so its declaration alone is no excuse. We check its newest attempts
// instead: do snoozes account for the expiries, or were their keys using all that their rates allow? A concurrency is
// never an excuse. It doesn't say how much work the program wants, and any slow destination uses it up.

// intent says why deliveries expire by design.
type intent string

const (
	bySnooze   intent = "their receiver snoozes them until their time is up"
	byKeyLimit intent = "their keys have used up their rate limit"
)

const (
	// promptStart is how long a message may wait in the queue of a lane with free slots. Some queues poll once a second.
	promptStart = 2 * time.Second
	// usedShare is how much of a limit counts as all of it, because each start takes a moment.
	usedShare = 0.7
)

// intentOf returns "" if the expiries that it can't explain would be a problem by themselves.
func intentOf(s *read.State, r *read.Receiver, e expiries, newest []store.Attempt) intent {
	if r.IsPaused() || s.Unserved(r.Key, read.Relay) != "" || s.Unserved(r.Key, read.Worker) != "" {
		return ""
	}
	runs := read.Where(newest, func(a store.Attempt) bool { return !a.TakenAt.IsZero() })
	expired := read.Where(newest, func(a store.Attempt) bool { return a.Expired })
	prompt := startsPromptly(s, r, runs)
	unexplained := read.Where(expired, func(one store.Attempt) bool {
		used, known := usedKeyLimit(r, one, runs, newest[len(newest)-1].EndedAt)
		return !used && (known || !prompt || !waitsForKeys(r, runs))
	})
	explains := func(rest int) bool { return expiringShare*int64(rest)*e.expired < int64(len(expired))*e.finished }
	// Each snooze can explain one expiry. But a backlog waits in the database, and can expire long after its snoozes.
	snoozes := len(read.Where(runs, func(a store.Attempt) bool { return a.DeferredAs == store.Snoozed }))
	switch {
	case explains(len(unexplained)):
		return byKeyLimit
	case prompt && !s.WaitsFor(r, promptStart) && snoozes > 0 && explains(len(unexplained)-snoozes):
		return bySnooze
	}
	return ""
}

// startsPromptly reports whether the receiver's messages usually find a slot.
func startsPromptly(s *read.State, r *read.Receiver, runs []store.Attempt) bool {
	runs = read.Where(runs, func(a store.Attempt) bool { return s.Age(a.EndedAt) < read.GraceTime })
	if len(runs) == 0 {
		slots, busy := s.Slots(r.Lane)
		return busy < slots && r.Queued == 0
	}
	slow := read.Where(runs, func(a store.Attempt) bool { return a.TakenAt.Sub(a.EnqueuedAt) >= promptStart })
	return 2*len(slow) < len(runs)
}

// waitsForKeys stands in for usedKeyLimit where the sample is too short. Most keys must be waiting for their own rate
// now. Between two bursts, it is enough that all deliveries that did run have started as soon as they were due. Most of
// them isn't enough, because if other work holds the slots for a while, the late ones expire instead of running.
func waitsForKeys(r *read.Receiver, runs []store.Attempt) bool {
	if r.Flow.Wait.Reason != "" { // the limit of the whole receiver
		return false
	}
	late := read.Where(runs, func(a store.Attempt) bool { return a.TakenAt.Sub(a.DueAt) >= promptStart })
	others := r.Keys(flow.Concurrency) + r.Keys(flow.Order) + r.Keys(flow.Turn) + r.Keys(flow.Share)
	return r.Keys(flow.Rate) > others || (len(runs) > 0 && len(late) == 0)
}

// usedKeyLimit reports whether a key ran as much as its rate allows while one of its deliveries waited to expire. That
// isn't known if the runs, which are complete since begin, don't go back far enough.
func usedKeyLimit(r *read.Receiver, expired store.Attempt, runs []store.Attempt, begin time.Time) (used, known bool) {
	if r.Flow == nil {
		return false, true
	}
	rate := read.LimitOf(r.Flow, flow.OneKey, expired.Target).InForce.Rate
	if rate <= 0 {
		return false, true
	}
	// An earlier run can have used up the rate.
	since := expired.DueAt.Add(-time.Duration(min(1/rate, read.RecentTime.Seconds()) * float64(time.Second)))
	starts := read.Where(runs, func(a store.Attempt) bool {
		return a.Target == expired.Target && !a.TakenAt.Before(since) && !a.TakenAt.After(expired.EndedAt)
	})
	life := expired.EndedAt.Sub(expired.DueAt)
	return float64(len(starts)) >= max(1, math.Floor(usedShare*rate*life.Seconds())), since.After(begin)
}

// expiryHints mentions the expiries that aren't a problem, because a limit can also be too low by mistake.
func expiryHints(s *read.State) (hints []string) {
	for _, r := range s.Receivers {
		e := expiriesOf(s, r)
		if !e.goOn(s) {
			continue
		}
		why := expiryCauses.In(s)[r.Key].intent
		if why == "" {
			continue
		}
		step := "raise its ExpiresAfter"
		if why == byKeyLimit {
			step = "check the limit with `" + command.Limits(r.Key) + "`"
		}
		hints = append(hints, fmt.Sprintf("%s of %s deliveries to %s have expired since %s, because %s; if you don't intend that, %s",
			words.Grouped(e.expired), words.Grouped(e.finished), r.Name, s.Clock(e.since), why, step))
	}
	return hints
}
