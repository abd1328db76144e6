package problem

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/share"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// A receiver whose destination hangs has two problems: its own deliveries fail, and its runs hold the slots that others
// need. The operator often can't repair the destination, but can always free the slots, so the status reports both.

// crowding is the harm that a failing receiver does to others.
type crowding struct {
	delayed []string      // receivers
	longest time.Duration // of their waits
	waiting int64         // their deliveries
	limit   int           // the concurrency that leaves them enough slots
}

// crowdings has the failing receivers that delay others, by key.
var crowdings = read.NewFact(func(ctx context.Context, st store.Store, s *read.State) (map[string]crowding, error) {
	found, waits := map[string]crowding{}, map[string]time.Duration{}
	hangers := read.Where(s.Receivers, func(r *read.Receiver) bool { return failsSlowly(s, r) })
	for _, r := range hangers {
		limit := limitForHanger(s, r, hangers)
		if limit == 0 {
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

// failsSlowly reports whether a receiver has long runs, and most of its runs have been failing for a while.
func failsSlowly(s *read.State, r *read.Receiver) bool {
	held := heldSlots(r)
	if held == 0 || r.IsPausedByOperator() {
		return false
	}
	if s.IsOlder(r.Outage.DownSince, read.GraceTime) { // the tallies don't count these runs
		return hasLongRun(s, r)
	}
	k := streakOf(s, r)
	fails := k.failed >= few && s.Age(k.since) >= read.GraceTime && s.Age(k.last) < read.LateAfter
	return fails && (hasLongRun(s, r) || timesOut(s, r, held))
}

// limitForHanger divides a third of the slots among the failing receivers that share them. It returns 0 unless those hold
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
	if 2*held < int64(slots) || heldSlots(r) <= int64(limit) || isSet {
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
	hasRules := r.Flow != nil && read.HasRules(r.Flow) // then only the time in the queue is certainly a wait for a slot
	if !hasRules && s.WaitsFor(r, 0) {
		longest = s.Age(r.WaitsSince)
	}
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
			What:    fmt.Sprintf("failing runs of %s are occupying %d of %d worker slots", r.Name, heldSlots(r), slots),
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
	return fmt.Sprintf("Deliveries to %s have waited up to %s to start.", phrase.Receivers(c.delayed), phrase.Span(c.longest))
}

func (c crowding) remedy(r *read.Receiver) Remedy {
	return Remedy{
		Advice:  "A limit frees the slots as the current runs end. It stays until you remove it with --reset:",
		Command: command.LimitReceiver(r.Key, c.limit),
	}
}
