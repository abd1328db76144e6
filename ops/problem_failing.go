package ops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/internal/text/secrets"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// streak is the last minutes in which more attempts failed than succeeded.
type streak struct {
	since     time.Time
	last      time.Time
	succeeded int64
	failed    int64 // attempts
	gaveUp    int64 // deliveries without an attempt left
}

// fewAttempts can fail because of a single delivery.
const fewAttempts = 5

// isDown reports whether nothing succeeds, and one delivery alone is not the cause.
func (r *Receiver) isDown(now time.Time) bool {
	s := r.streak(now)
	return s.succeeded == 0 && s.failed >= fewAttempts && !r.failsForOne(s)
}

// failsForOne reports whether only one delivery fails. The cause can be its payload, and not the
// destination. In the order of a key, others can wait behind it.
func (r *Receiver) failsForOne(s streak) bool {
	holdsUpKey := r.Retrying == 1 && r.isLimited() && r.Waits.Reason == string(flow.Order)
	return s.gaveUp == 0 && (r.Waiting+r.Retrying == 1 || holdsUpKey)
}

// streak reads the minutes after the last one in which most attempts succeeded.
func (r *Receiver) streak(now time.Time) (s streak) {
	minutes := slices.DeleteFunc(slices.Clone(r.tallies), func(tally store.Tally) bool {
		return tally.Succeeded+tally.Failed+tally.Retried == 0
	})
	first := len(minutes)
	for first > 0 && minutes[first-1].Succeeded < minutes[first-1].Failed+minutes[first-1].Retried {
		first--
	}
	if first == len(minutes) {
		return s
	}
	for i, tally := range minutes[first:] {
		s.failed += tally.Failed + tally.Retried
		s.gaveUp += tally.Failed
		s.last = tally.Minute
		if i > 0 || first == len(minutes)-1 { // successes in the first minute can be from before the outage
			s.succeeded += tally.Succeeded
		}
	}
	s.since = minutes[first].Minute
	if first > 0 && now.Sub(minutes[first-1].Minute) > tallySpan { // the minute of the last success
		s.since = minutes[first-1].Minute
	}
	return s
}

// findFailing finds receivers whose attempts fail. It leaves out those that an operator has
// paused, because that stops the attempts.
func (r *Report) findFailing() {
	fails := func(receiver *Receiver) bool {
		if r.onlyEndpointsFail(receiver) {
			return false
		}
		s := receiver.streak(r.At)
		goesOn := receiver.Retrying > 0 || s.gaveUp > 0 && r.At.Sub(s.last) < lateAfter
		goesOn = goesOn && !receiver.pausedKeyAfter(s.last)
		return s.failed >= fewAttempts && r.At.Sub(s.since) >= graceTime && goesOn && !r.pausedBy(receiver, "")
	}
	for _, receiver := range r.affected(problem.Failing, fails) {
		s := receiver.streak(r.At)
		subject, succeeded := receiver.Name+" is down", "none"
		if s.succeeded > 0 {
			subject, succeeded = receiver.Name+" fails", words.Grouped(s.succeeded)
		}
		if receiver.failsForOne(s) {
			subject = "1 delivery to " + receiver.Name + " keeps failing"
		}
		r.addFor(receiver, problem.Finding{
			Kind: problem.Failing, Since: s.since, Deliveries: receiver.Waiting + receiver.Retrying + receiver.Failed,
			What: fmt.Sprintf("%s since %s: %s failed, %s succeeded",
				subject, strings.TrimSuffix(r.clock(s.since), ":00"),
				words.Count(s.failed, "attempt", "attempts"), succeeded),
			Details:  []string{Brief(receiver.LastError)},
			Remedy:   receiver.remedyForStreak(s),
			RetryNow: s.gaveUp == 0,
		})
	}
}

func (r *Receiver) remedyForStreak(s streak) problem.Remedy {
	// The number is that of the table. The streak's is older, and includes those that were retried or cancelled since.
	gaveUp := words.Count(r.Failed, "delivery", "deliveries") + " failed for good"
	if r.Failed == 0 {
		gaveUp = "deliveries failed for good"
	}
	switch {
	case s.gaveUp > 0 && stored.OfOutbox(r.Key): // a pause would stop all kinds of tasks
		return problem.Remedy{Advice: gaveUp + "; this shows which ones:", Command: command.List(waybill.Failed, r.Key)}
	case s.gaveUp > 0:
		return problem.Remedy{
			Advice:  gaveUp + ", and more will; pause it until it works again:",
			Command: command.PauseWhileDown(r.Key),
		}
	case r.failsForOne(s):
		return problem.Remedy{Advice: "when the cause is removed, send it at once:", Command: command.RetryNow(r.Key)}
	}
	waiting := words.Count(r.Waiting+r.Retrying, "delivery waits", "deliveries wait")
	return problem.Remedy{Advice: waiting + "; when it works again, send them at once:", Command: command.RetryNow(r.Key)}
}

// findRefusals finds receivers that refuse single deliveries again and again. Others arrive.
func (r *Report) findRefusals() {
	refuses := func(receiver *Receiver) bool {
		return r.retriesFor(receiver, persistentAfter) && !r.onlyEndpointsFail(receiver)
	}
	for _, receiver := range r.affected(problem.Failing, refuses) {
		list := command.List(waybill.Pending, receiver.Key)
		r.addFor(receiver, problem.Finding{
			Kind: problem.Failing, Since: receiver.retriesSince(), Deliveries: receiver.Retrying,
			What: fmt.Sprintf("%s to %s keep failing, the oldest since %s",
				words.Count(receiver.Retrying, "delivery", "deliveries"), receiver.Name, r.clock(receiver.retriesSince())),
			Details: []string{Brief(receiver.LastError)},
			Remedy: problem.Remedy{
				Advice:  "see `" + list + "`; when the cause is removed, send them at once:",
				Command: command.RetryNow(receiver.Key),
			},
			RetryNow: true,
		})
	}
}

// readRetries finds since when deliveries fail. With order or limits their due time does not say
// that, because a delivery can wait for hours before its first attempt.
func (r *Report) readRetries(ctx context.Context, st store.Store) error {
	for _, receiver := range r.Receivers {
		if receiver.flow == nil || receiver.Retrying == 0 || !r.owes(receiver, lateAfter) {
			continue
		}
		known, _, _ := strings.Cut(receiver.LastError, secrets.Hidden)
		rows, err := st.Deliveries(ctx, store.Filter{
			Receiver: receiver.Key, Status: waybill.Pending, Error: strings.TrimSpace(known), Limit: claimedRead,
		})
		if err != nil {
			return err
		}
		rows = slices.DeleteFunc(rows, func(row store.Delivery) bool {
			return row.LastError == "" || receiver.isPausedKey(row.Target)
		})
		if len(rows) == 0 {
			continue
		}
		attempts, err := st.History(ctx, store.HistoryFilter{Delivery: rows[len(rows)-1].ID, Limit: claimedRead})
		if err != nil {
			return err
		}
		for _, attempt := range attempts { // newest first
			if waybill.Status(attempt.Outcome).Settled() {
				break
			}
			receiver.retryingSince = attempt.EndedAt
			if r.isAhead(attempt.EndedAt) { // its backoff ends too late
				receiver.retryingSince = receiver.Oldest
			}
		}
	}
	return nil
}

// retriesSince returns since when the oldest delivery with a failed attempt counts as failing.
func (r *Receiver) retriesSince() time.Time {
	if r.flow != nil {
		return r.retryingSince
	}
	return r.Oldest
}

// retriesFor is owes for the deliveries that wait for another attempt.
func (r *Report) retriesFor(receiver *Receiver, length time.Duration) bool {
	since := receiver.retriesSince()
	return receiver.Retrying > 0 && !since.IsZero() && r.At.Sub(since) >= length && !r.pausedBy(receiver, "")
}

// findThrottled finds receivers whose destination asks to wait. Workers pause them for that
// time, but the deferred deliveries can wait longer than the pause.
func (r *Report) findThrottled() {
	throttled := func(receiver *Receiver) bool {
		if r.onlyEndpointsFail(receiver) {
			return false
		}
		asked := strings.Contains(receiver.LastError, "deferred for ") // by waybill.Defer
		deferred := asked && r.retriesFor(receiver, lateAfter)
		postponed := receiver.isLimited() && receiver.Waits.Reason == string(flow.Deferred) && r.waitsFor(receiver, lateAfter)
		return deferred || postponed || r.pausedBy(receiver, store.Throttled) && r.owes(receiver, lateAfter)
	}
	for _, receiver := range r.affected(problem.Throttled, throttled) {
		what := receiver.Name + " is throttled by its destination"
		reason := receiver.LastError
		fix := command.RetryNow(receiver.Key)
		if pause := receiver.Pause; pause != nil {
			what += ", so it is paused until " + r.clock(pause.Until)
			reason = pause.Reason
			fix = command.All(command.Resume(receiver.Lane, receiver.Key), fix)
		} else if receiver.flow != nil && receiver.flow.Keys[flow.Deferred] > 0 {
			what += ", for " + words.Count(receiver.flow.Keys[flow.Deferred], "key", "keys")
		}
		since, deliveries, wait := r.waitSinceDue(receiver)
		r.addFor(receiver, problem.Finding{
			Kind: problem.Throttled, Since: since, Deliveries: deliveries,
			What:     what + ": " + wait,
			Details:  []string{Brief(reason)},
			Remedy:   problem.Remedy{Advice: "nothing is lost; to try again now:", Command: fix},
			RetryNow: true,
		})
	}
}

// findFailed finds deliveries that an operator has to retry or cancel.
func (r *Report) findFailed() {
	for _, receiver := range r.Receivers {
		explained := receiver.problem == problem.Failing || receiver.onlyBlocks()
		if receiver.Failed == 0 || r.At.Sub(receiver.failedAt) > recentTime || explained {
			continue
		}
		r.addFor(receiver, problem.Finding{
			Kind: problem.Failed, Since: receiver.failedAt, Deliveries: receiver.Failed,
			What: fmt.Sprintf("%s to %s failed for good, the last one at %s",
				words.Count(receiver.Failed, "delivery", "deliveries"), receiver.Name, r.clock(receiver.failedAt)),
			Details: []string{Brief(receiver.failedWith)},
		})
	}
}

// findBlocked finds ordered keys that wait for an operator. Like findFailed, it leaves the
// receiver to the other rules, because its other keys go on.
func (r *Report) findBlocked(ctx context.Context, st store.Store) error {
	for _, receiver := range r.Receivers {
		if !receiver.isBlocked() {
			continue
		}
		w := receiver.Waits
		key := w.BlockedKeys[0]
		if i := slices.IndexFunc(w.BlockedKeys, func(key BlockedKey) bool { return key.Behind > 0 }); i >= 0 {
			key = w.BlockedKeys[i]
		}
		failed, err := st.Deliveries(ctx, store.Filter{IDs: []int64{key.Delivery}})
		if err != nil {
			return err
		}
		found := problem.Finding{
			Kind: problem.Blocked, Since: key.Since, Deliveries: w.Blocked,
			What: receiver.Name + ": " + blockedText(key.Target, key.Delivery, key.Behind),
		}
		if len(failed) > 0 {
			found.Details = []string{Brief(failed[0].LastError)}
		}
		if others := receiver.flow.Keys[flow.Failed] - 1; others > 0 {
			found.What += fmt.Sprintf("; %s blocked, and %s in all",
				words.Count(others, "more key is", "more keys are"), words.Count(w.Blocked, "waits", "wait"))
		} else {
			found.Delivery = key.Delivery
		}
		r.addFor(receiver, found)
	}
	return nil
}

func (r *Receiver) isBlocked() bool { return r.Waits != nil && r.Waits.Blocked > 0 }

// onlyBlocks reports whether the problem blocked names all failed deliveries.
func (r *Receiver) onlyBlocks() bool { return r.isBlocked() && r.Failed <= r.flow.Keys[flow.Failed] }

func blockedText(target string, delivery, behind int64) string {
	return fmt.Sprintf("%s is blocked by delivery %d, which failed; %s behind it",
		keyName(target), delivery, words.Count(behind, "waits", "wait"))
}
