package problem

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// Some programs want their work to expire: they send each user one nudge and drop the rest, or snooze for a payment that
// may never come. But such a receiver can also lack slots, so its declaration alone is no excuse. We check a sample of the
// expired deliveries instead: was each one snoozed, or was its key using all that its rate allows? A concurrency is never
// an excuse. It doesn't say how much work the program wants, and any slow destination uses it up.

// intent says why deliveries expire by design.
type intent string

const (
	bySnooze   intent = "their receiver snoozes them until their time is up"
	byKeyLimit intent = "their keys have used up their rate limit"
)

const (
	checkedExpiries = 20
	// promptStart is how long a message may wait in the queue of a lane with free slots. Some queues poll once a second.
	promptStart = 2 * time.Second
	// usedShare is how much of a limit counts as all of it, because each start takes a moment.
	usedShare = 0.7
)

// intentOf returns "" if the expiries that it can't explain would be a problem by themselves.
func intentOf(
	ctx context.Context, st store.Store, s *read.State, r *read.Receiver, e expiries, newest []store.Attempt,
) (intent, error) {
	if r.IsPaused() || s.Unserved(r.Key, read.Relay) != "" || s.Unserved(r.Key, read.Worker) != "" {
		return "", nil
	}
	runs := read.Where(newest, func(a store.Attempt) bool { return !a.TakenAt.IsZero() })
	expired := read.Where(newest, func(a store.Attempt) bool { return a.Expired })
	prompt := startsPromptly(s, r, runs)
	// A backlog waits in the database, where a delivery can expire long after its snooze has ended.
	keepsUp := prompt && !s.WaitsFor(r, promptStart)
	if len(expired) == 0 { // frequent snoozes have pushed them out of the sample
		if keepsUp && slices.ContainsFunc(runs, isSnooze) {
			return bySnooze, nil
		}
		return "", nil
	}
	var found intent
	checked, unexplained := min(len(expired), checkedExpiries), 0
	for i := range checked {
		one := expired[i*len(expired)/checked]
		switch used, known := usedKeyLimit(r, one, runs, newest[len(newest)-1].EndedAt); {
		case used, !known && prompt && waitsForKeys(r, runs):
			found = byKeyLimit
			continue
		case keepsUp:
			last, err := lastRunOf(ctx, st, one, runs)
			if err != nil {
				return "", err
			}
			if isSnooze(last) {
				found = bySnooze
				continue
			}
		}
		unexplained++
	}
	if expiringShare*int64(unexplained)*e.expired >= int64(checked)*e.finished {
		return "", nil
	}
	return found, nil
}

func isSnooze(a store.Attempt) bool { return a.DeferredAs == store.Snoozed }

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

// lastRunOf returns the zero value for a delivery that has expired without a run.
func lastRunOf(ctx context.Context, st store.Store, expired store.Attempt, runs []store.Attempt) (last store.Attempt, err error) {
	isOwn := func(a store.Attempt) bool { return a.DeliveryID == expired.DeliveryID && !a.TakenAt.IsZero() }
	if !slices.ContainsFunc(runs, isOwn) {
		runs, err = st.History(ctx, store.HistoryFilter{Delivery: expired.DeliveryID, Limit: 2})
	}
	if i := slices.IndexFunc(runs, isOwn); i >= 0 {
		last = runs[i]
	}
	return last, err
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
