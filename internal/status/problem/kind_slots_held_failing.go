package problem

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/flow/share"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// A receiver whose destination hangs has two problems: its own deliveries fail, and its runs hold the slots that others
// need. The operator often can't repair the destination, but can always free the slots, so the status reports both.

// crowding is the harm that a hanging receiver does to others.
type crowding struct {
	delayed []string      // receivers
	longest time.Duration // of their waits
	waiting int64         // their deliveries
	limit   int           // the concurrency that leaves them enough slots
}

// crowdings has the hanging receivers that delay others, by key.
var crowdings = read.NewFact(func(ctx context.Context, st store.Store, s *read.State) (map[string]crowding, error) {
	found, waits := map[string]crowding{}, map[string]time.Duration{}
	hangers := read.Where(s.Receivers, func(r *read.Receiver) bool { return hangs(s, r) })
	for _, r := range hangers {
		limit := limitForHanger(s, r, hangers)
		newest, err := st.History(ctx, store.HistoryFilter{Receivers: []string{r.Key}, Limit: 20})
		if err != nil {
			return nil, err
		}
		if limit == 0 || runsAsUsual(s, r, newest) {
			continue
		}
		c := crowding{limit: limit}
		for _, other := range s.Receivers {
			if slices.Contains(hangers, other) || other.IsPaused() || !shareWorker(s, r, other) {
				continue
			}
			wait, known := waits[other.Key]
			if !known {
				var err error
				if wait, err = longestWaitForSlot(ctx, st, s, other); err != nil {
					return nil, err
				}
				waits[other.Key] = wait
			}
			if wait >= share.LongRun {
				c.delayed, c.longest, c.waiting = append(c.delayed, other.Key), max(c.longest, wait), c.waiting+other.Ready
			}
		}
		if len(c.delayed) > 0 {
			found[r.Key] = c
		}
	}
	return found, nil
})

// hangs reports whether a receiver has had long runs for a while that mostly fail, or that don't end while work waits.
func hangs(s *read.State, r *read.Receiver) bool {
	held := heldSlots(r)
	isLong := hasLongRun(s, r) || timesOut(s, r, held) || r.Outage.Took >= share.LongRun
	if held == 0 || !isLong || r.IsPausedByOperator() {
		return false
	}
	failsSince := r.Outage.DownSince // the tallies don't count these runs
	if k := streakOf(s, r); k.failed >= few && s.Age(k.last) < read.LateAfter {
		failsSince = clock.EarliestSet(failsSince, k.since)
	}
	if !s.Owes(r, read.GraceTime) { // deliveries that expire or fail for good are never old
		return s.IsOlder(failsSince, read.GraceTime)
	}
	// A program's own consumer doesn't keep slots free, and a small worker doesn't always.
	slots, busy := s.Slots(r.Lane)
	shutsOut := busy >= slots && slices.ContainsFunc(s.Receivers, func(other *read.Receiver) bool {
		return heldSlots(other) == 0 && shareWorker(s, r, other) && waitForSlot(s, other) >= time.Minute
	})
	nothingSucceeds := s.Outcomes(r, read.GraceTime).Succeeded == 0
	return s.IsOlder(failsSince, time.Minute) || (nothingSucceeds && (shutsOut || isSlow(s, r)))
}

// runsAsUsual reports whether a receiver's newest runs have all succeeded, and one took about as long as the current ones.
func runsAsUsual(s *read.State, r *read.Receiver, newest []store.Attempt) bool {
	hasFailed := func(a store.Attempt) bool { return a.Outcome != string(waybill.Succeeded) }
	wasAsLong := func(a store.Attempt) bool { return 2*a.EndedAt.Sub(a.TakenAt) > s.Age(r.RunningSince) }
	return r.Outage.DownSince.IsZero() && !slices.ContainsFunc(newest, hasFailed) && slices.ContainsFunc(newest, wasAsLong)
}

// waitForSlot returns how long a delivery has been waiting now. With order or limits, only its time in the queue is
// certainly a wait for a slot.
func waitForSlot(s *read.State, r *read.Receiver) time.Duration {
	since := r.WaitsSince
	if r.Flow != nil && read.HasRules(r.Flow) {
		since = r.SentSince
	}
	if since.IsZero() || r.IsPaused() {
		return 0
	}
	return s.Age(since)
}

// limitForHanger divides a third of the slots among the hanging receivers that share them. It returns 0 unless those hold
// at least half, and the limit would free some.
func limitForHanger(s *read.State, r *read.Receiver, hangers []*read.Receiver) int {
	hangers = read.Where(hangers, func(other *read.Receiver) bool { return shareWorker(s, r, other) })
	var held int64
	for _, other := range hangers {
		held += heldSlots(other)
	}
	slots, _ := s.Slots(r.Lane)
	limit := max(1, slots/3/max(1, len(hangers)))
	isSet := r.Flow != nil && r.Flow.Rules.Limit.Concurrency > 0 && r.Flow.Rules.Limit.Concurrency <= limit
	holdsFew := 2*held < int64(slots) || heldSlots(r) <= int64(limit)
	if isSet || (holdsFew && !r.IsPausedFor(store.SlotsHeld)) { // it takes the slots back after that short pause
		return 0
	}
	return limit
}

func shareWorker(s *read.State, a, b *read.Receiver) bool {
	return slices.ContainsFunc(s.Processes, func(p store.Process) bool {
		return p.Kind == "worker" && slices.Contains(p.Lanes, a.Lane) && slices.Contains(p.Lanes, b.Lane)
	})
}

// longestWaitForSlot also reads the runs of the last minutes, because delayed deliveries start in bunches, and so none may be
// waiting right now.
func longestWaitForSlot(ctx context.Context, st store.Store, s *read.State, r *read.Receiver) (longest time.Duration, err error) {
	const most = 100
	hasRules := r.Flow != nil && read.HasRules(r.Flow)
	longest = waitForSlot(s, r)
	runs := min(read.Attempts(s.Outcomes(r, read.LateAfter)), most)
	if runs == 0 {
		return longest, nil
	}
	newest, err := st.History(ctx, store.HistoryFilter{Receivers: []string{r.Key}, Limit: int(runs)})
	defers := r.Deferrals.Exist() || slices.ContainsFunc(newest, read.WasDeferred)
	for _, a := range newest {
		since := a.EnqueuedAt
		if !hasRules && !defers && a.Attempts == 1 { // nothing else has held it up since it was due
			since = a.DueAt
		}
		if !a.TakenAt.IsZero() && !since.IsZero() {
			longest = max(longest, a.TakenAt.Sub(since))
		}
	}
	return longest, err
}

// crowdingOut reports the harm, whatever explains the receiver's own deliveries.
func crowdingOut(s *read.State) (found []Finding) {
	for _, r := range s.Receivers {
		c, harms := crowdings.In(s)[r.Key]
		if !harms {
			continue
		}
		slots, _ := s.Slots(r.Lane)
		found = append(found, about(r, Finding{
			Kind: SlotsHeld, Deliveries: max(1, c.waiting),
			What:    fmt.Sprintf("long runs of %s are occupying %d of %d worker slots", r.Name, heldSlots(r), slots),
			Details: []string{c.text()}, Remedy: c.remedy(r),
		}))
	}
	return found
}

// slotsAreReported hides the finding of crowdingOut if an explainer has already said that the receiver holds slots.
func slotsAreReported(v Verdict, found Finding) bool {
	return len(found.Explains) == 0 && v.Causes[found.Receiver()].Kind == SlotsHeld
}

func (c crowding) text() string {
	return fmt.Sprintf(phrase.For(c.delayed...).Say("Deliveries to %s have waited up to %s to start."),
		phrase.Receivers(c.delayed), phrase.Span(c.longest))
}

func (c crowding) remedy(r *read.Receiver) Remedy {
	return Remedy{
		Advice:  "A limit frees the slots as the current runs end. It stays until you remove it with --reset:",
		Command: command.LimitReceiver(r.Key, c.limit),
	}
}
