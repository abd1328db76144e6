package find

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/flow"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/ops/internal/read"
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

// few is the fewest failures that count, because a single delivery or a bad payload can cause fewer.
const few = 5

// streakOf reads the minutes after the last one in which most attempts succeeded.
func streakOf(s *read.State, r *read.Receiver) (k streak) {
	minutes := read.Where(r.Tallies, func(tally store.Tally) bool { return read.Attempts(tally) > 0 })
	first := len(minutes)
	for first > 0 && minutes[first-1].Succeeded < minutes[first-1].Failed+minutes[first-1].Retried {
		first--
	}
	if first == len(minutes) {
		return k
	}
	for i, tally := range minutes[first:] {
		k.failed += tally.Failed + tally.Retried
		k.gaveUp += tally.Failed
		k.last = tally.Minute
		if i > 0 || first == len(minutes)-1 { // successes in the first minute can be from before the outage
			k.succeeded += tally.Succeeded
		}
	}
	k.since = minutes[first].Minute
	if first > 0 && s.Age(minutes[first-1].Minute) > read.TallySpan { // the minute of the last success
		k.since = minutes[first-1].Minute
	}
	return k
}

// failedInARow counts the deliveries that have failed since the last success. It leaves out those that had already
// been tried before it, because their retries say nothing about the destination.
func failedInARow(r *read.Receiver) int {
	last := slices.IndexFunc(r.Newest, func(a store.Attempt) bool { return a.Outcome == string(waybill.Succeeded) })
	deliveries := map[int64]bool{}
	for i, attempt := range r.Newest {
		if !attempt.TakenAt.IsZero() && (last < 0 || (i < last && attempt.Attempts <= 1)) {
			deliveries[attempt.DeliveryID] = true
		}
	}
	return len(deliveries)
}

// failing finds receivers whose attempts fail. It leaves out those that an operator has
// paused, because that stops the attempts.
func failing(s *read.State, open []*read.Receiver) (found []problem.Finding) {
	for _, r := range open {
		k := streakOf(s, r)
		goesOn := r.Retrying > 0 || (k.gaveUp > 0 && s.Age(k.last) < read.LateAfter)
		stopped := r.IsPausedByOperator() || hasPausedKeyAfter(r, k.last)
		if k.failed < few || s.Age(k.since) < read.GraceTime || !goesOn || stopped || r.EndpointsFail {
			continue
		}
		down := k.succeeded == 0 && failedInARow(r) >= few
		subject, succeeded := r.Name+" has been down", "none"
		if !down {
			subject = keepFailing(max(1, r.Retrying+min(k.gaveUp, r.Failed)), r)
		}
		if k.succeeded > 0 {
			succeeded = words.Grouped(k.succeeded)
		}
		found = append(found, causeOf(r, problem.Finding{
			Kind: problem.Failing, Since: k.since, Deliveries: r.Waiting + r.Retrying + r.Failed, Down: down,
			What: fmt.Sprintf("%s since %s: %s failed, %s succeeded", subject, strings.TrimSuffix(s.Clock(k.since), ":00"),
				words.Count(k.failed, "attempt", "attempts"), succeeded),
			Details:  []string{phrase.Brief(r.LastError)},
			Remedy:   remedyForStreak(r, k, down),
			RetryNow: k.gaveUp == 0,
		}))
	}
	return found
}

func keepFailing(deliveries int64, r *read.Receiver) string {
	if deliveries == 1 {
		return "1 delivery to " + r.Name + " has been failing"
	}
	return words.Grouped(deliveries) + " deliveries to " + r.Name + " have been failing"
}

// hasPausedKeyAfter reports whether the pause of a key can have ended the failures of a minute. Attempts that had
// begun before a pause can count in the next minute.
func hasPausedKeyAfter(r *read.Receiver, minute time.Time) bool {
	return slices.ContainsFunc(r.Waits.PausedKeys, func(p read.KeyPause) bool {
		return p.Waiting > 0 && p.Since.After(minute.Add(-time.Minute))
	})
}

func remedyForStreak(r *read.Receiver, k streak, down bool) problem.Remedy {
	// The number is that of the table. The streak's is older, and includes those that were retried or cancelled since.
	gaveUp := words.Count(r.Failed, "delivery", "deliveries") + " failed for good"
	if r.Failed == 0 {
		gaveUp = "deliveries failed for good"
	}
	retry := command.RetryNow(r.Key)
	switch {
	case k.gaveUp > 0 && stored.OfOutbox(r.Key): // a pause would stop all kinds of tasks
		return problem.Remedy{Advice: gaveUp + "; this shows which ones:", Command: command.List(waybill.Failed, r.Key)}
	case k.gaveUp > 0 && down:
		return problem.Remedy{
			Advice: gaveUp + ", and more will; pause it until it works again:", Command: command.PauseWhileDown(r.Key),
		}
	case k.gaveUp > 0:
		return problem.Remedy{Advice: gaveUp + "; when the cause is removed, send them all again:", Command: retry}
	case down:
		waiting := words.Count(r.Waiting+r.Retrying, "delivery is waiting", "deliveries are waiting")
		return problem.Remedy{Advice: waiting + "; when it works again, send them at once:", Command: retry}
	case r.Retrying == 1:
		return problem.Remedy{Advice: "when the cause is removed, send it at once:", Command: retry}
	}
	return problem.Remedy{Advice: "when the cause is removed, send them at once:", Command: retry}
}

func silentEndpoints(s *read.State, open []*read.Receiver) (found []problem.Finding) {
	for _, r := range open {
		if !areEndpointsSilent(s, r) {
			continue
		}
		since, deliveries, wait := waitSinceDue(s, r)
		found = append(found, causeOf(r, problem.Finding{
			Kind: problem.Failing, Since: since, Deliveries: deliveries, RetryNow: true,
			What: fmt.Sprintf("%d endpoints of %s fail, and no webhook has arrived for %s: %s",
				len(r.DownEndpoints), r.Name, phrase.Span(read.OverdueAfter), wait),
			Details: []string{phrase.Brief(r.LastError)},
			Remedy: problem.Remedy{
				Advice:  "check your own network and proxy; when they work, send the deliveries at once:",
				Command: command.RetryNow(r.Key),
			},
		}))
	}
	return found
}

// refusals finds receivers that refuse single deliveries again and again. Their other deliveries arrive.
func refusals(s *read.State, open []*read.Receiver) (found []problem.Finding) {
	for _, r := range open {
		if !s.IsOlder(r.FailingSince, read.PersistentAfter) || r.EndpointsFail {
			continue
		}
		list := command.List(waybill.Pending, r.Key)
		found = append(found, causeOf(r, problem.Finding{
			Kind: problem.Failing, Since: r.FailingSince, Deliveries: r.Retrying, RetryNow: true,
			What:    keepFailing(r.Retrying, r) + ", the oldest since " + s.Clock(r.FailingSince),
			Details: []string{phrase.Brief(r.LastError)},
			Remedy: problem.Remedy{
				Advice:  "see `" + list + "`; when the cause is removed, send them at once:",
				Command: command.RetryNow(r.Key),
			},
		}))
	}
	return found
}

// throttled finds receivers whose destination asks to wait. Workers pause them for that
// time, but the deferred deliveries can wait longer than the pause.
func throttled(s *read.State, open []*read.Receiver) (found []problem.Finding) {
	for _, r := range open {
		deferred := r.Deferred && s.IsOlder(r.FailingSince, read.LateAfter)
		postponed := r.Waits.Reason == flow.Deferred && s.WaitsFor(r, read.LateAfter)
		paused := r.IsPausedFor(store.Throttled) && s.Owes(r, read.LateAfter)
		if r.EndpointsFail || (!deferred && !postponed && !paused) {
			continue
		}
		what := r.Name + " is throttled by its destination"
		reason := r.LastError
		fix := command.RetryNow(r.Key)
		if r.Pause != nil {
			what += ", so it is paused until " + s.Clock(r.Pause.Until)
			reason = r.Pause.Reason
			fix = command.All(command.Resume(r.Lane, r.Key), fix)
		} else if keys := r.Keys(flow.Deferred); keys > 0 {
			what += ", for " + words.Count(keys, "key", "keys")
		}
		since, deliveries, wait := waitSinceDue(s, r)
		found = append(found, causeOf(r, problem.Finding{
			Kind: problem.Throttled, Since: since, Deliveries: deliveries, RetryNow: true,
			What:    what + ": " + wait,
			Details: []string{phrase.Brief(reason)},
			Remedy:  problem.Remedy{Advice: "nothing is lost; to try again now:", Command: fix},
		}))
	}
	return found
}

// failed finds deliveries that an operator has to retry or cancel.
func failed(s *read.State) (found []problem.Finding) {
	for _, r := range s.Receivers {
		onlyBlocks := r.IsBlocked() && r.Failed <= r.Keys(flow.Failed) // then the problem blocked names them all
		if r.Failed == 0 || s.Age(r.FailedAt) > read.RecentTime || onlyBlocks {
			continue
		}
		found = append(found, about(r, problem.Finding{
			Kind: problem.Failed, Since: r.FailedAt, Deliveries: r.Failed,
			What: fmt.Sprintf("%s to %s failed for good, the last one at %s",
				words.Count(r.Failed, "delivery", "deliveries"), r.Name, s.Clock(r.FailedAt)),
			Details: []string{phrase.Brief(r.FailedWith)},
		}))
	}
	return found
}

// unreceived finds failures that no work has followed. Unlike failed, it does not end after a day.
func unreceived(s *read.State) (found []problem.Finding) {
	for _, u := range s.Unreceived {
		key := s.Renames.Current(u.Receiver)
		_, reason, _ := strings.Cut(u.Error, stored.Unreceived+": ")
		found = append(found, problem.Finding{
			Kind: problem.FailureUnreceived, Receivers: []string{key}, Lane: s.LaneOf(key),
			Since: u.Since, Deliveries: u.Deliveries,
			What: fmt.Sprintf("no receiver got the failure event of %s to %s, the oldest from %s",
				words.Count(u.Deliveries, "delivery", "deliveries"), stored.ShownName(key), s.Clock(u.Since)),
			Details: []string{phrase.Brief(reason)},
		})
	}
	return found
}

// blocked finds ordered keys that wait for an operator. The other keys of their receiver go on.
func blocked(s *read.State) (found []problem.Finding) {
	for _, r := range read.Where(s.Receivers, (*read.Receiver).IsBlocked) {
		key := r.BlockedKey
		block := problem.Finding{
			Kind: problem.Blocked, Since: key.Since, Deliveries: r.Waits.Blocked,
			What:    r.Name + ": " + phrase.Blocked(key.Target, key.Delivery, key.Behind),
			Details: []string{phrase.Brief(r.BlockedError)},
		}
		if others := r.Keys(flow.Failed) - 1; others > 0 {
			block.What += fmt.Sprintf("; %s blocked, and %s in all",
				words.Count(others, "more key is", "more keys are"), words.Count(r.Waits.Blocked, "is waiting", "are waiting"))
		} else {
			block.Delivery = key.Delivery
		}
		found = append(found, about(r, block))
	}
	return found
}
