package problem

import (
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/flow/share"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// wait returns how many deliveries of receivers wait, since when, and both as a text.
func wait(s *read.State, receivers ...*read.Receiver) (since time.Time, deliveries int64, text string) {
	for _, r := range receivers {
		since = clock.EarliestSet(since, r.WaitsSince)
		deliveries += r.Waiting + r.Retrying + int64(len(r.LostRuns))
	}
	return since, deliveries, phrase.For(read.KeysOf(receivers)...).Say(waitText(s, since, deliveries))
}

// waitSinceDue also counts deliveries that workers have released for a time, and says since
// when the oldest has been due.
func waitSinceDue(s *read.State, receivers ...*read.Receiver) (since time.Time, deliveries int64, text string) {
	for _, r := range receivers {
		since = clock.EarliestSet(since, r.Oldest)
		deliveries += r.Owed() - r.Running + int64(len(r.LostRuns))
	}
	return since, deliveries, phrase.For(read.KeysOf(receivers)...).Say(waitText(s, since, deliveries))
}

func waitText(s *read.State, since time.Time, deliveries int64) string {
	if deliveries == 0 {
		return "no deliveries are waiting yet"
	}
	text := words.Count(deliveries, "delivery is waiting", "deliveries are waiting")
	if !since.IsZero() {
		text += ", the oldest since " + s.Clock(since)
	}
	return text
}

func ratesText(in, done float64, receivers ...string) string {
	return fmt.Sprintf(phrase.For(receivers...).Say("Each minute, %.0f deliveries arrive and %.0f finish."), in, done)
}

func heldSlots(r *read.Receiver) int64 { return max(0, r.Running-int64(len(r.LostRuns))) }

func hasLongRun(s *read.State, r *read.Receiver) bool {
	return s.IsOlder(r.RunningSince, share.LongRun)
}

// queueError returns why the queue does not answer, because a relay or worker then ends when
// it starts.
func queueError(s *read.State, lanes ...string) string {
	for _, lane := range lanes {
		if text := s.Queues[lane].Error; text != "" {
			return "The queue isn't responding: " + phrase.Brief(text)
		}
	}
	return ""
}

// lanesWith returns the lanes of relays for which reasonOf finds a reason, and the last reason.
func lanesWith(s *read.State, reasonOf func(relay store.Process) string) (lanes []string, reason string) {
	for _, process := range s.Processes {
		if process.Queue == nil {
			continue
		}
		if found := reasonOf(process); found != "" {
			lanes = append(lanes, process.Lanes...)
			reason = found
		}
	}
	return read.SortedSet(lanes), phrase.Brief(reason)
}
