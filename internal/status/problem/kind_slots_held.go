package problem

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/share"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const SlotsHeld Kind = "slots_held"

var slotsHeldKind = definition{
	Kind:    SlotsHeld,
	Meaning: "Deliveries are waiting because one receiver's slow or hanging runs occupy the slots.",
	Effect:  NamesState,
	Links:   showDeliveries,
}

// slotsHeld finds receivers with long runs that hold the slots of others. Workers pause them
// for a few seconds again and again, so the status can also come between two pauses.
func slotsHeld(s *read.State, open []*read.Receiver) (found []Finding) {
	for _, r := range open {
		keys := slowKeys(s, r)
		paused := r.IsPausedFor(store.SlotsHeld) && s.Owes(r, read.GraceTime)
		if !paused && !isSlow(s, r) && !keysHang(s, r, keys) {
			continue
		}
		reason := r.LastError
		if reason == "" && r.Pause != nil {
			reason = r.Pause.Reason
		}
		slots, _ := s.Slots(r.Lane)
		since, deliveries, wait := waitSinceDue(s, r)
		held := Finding{
			Kind: SlotsHeld, Since: since, Deliveries: deliveries,
			What:    fmt.Sprintf("%s is slow and is occupying %d of %d worker slots: %s", r.Name, heldSlots(r), slots, wait),
			Details: []string{phrase.Brief(reason)},
		}
		if len(keys) > 0 {
			held.Details = append(held.Details, listSlowKeys(keys))
			held.Remedy = limitPerKey(r, keys[0], slots)
		}
		if held.Remedy.Command == "" {
			held.Remedy = advise(offerLimit(s, r)+"To see the slow runs:", command.Running)
		}
		found = append(found, causeOf(r, held))
	}
	return found
}

// offerLimit returns a sentence of advice if a limit would free slots that a receiver's long runs take from others. An
// operator often can't repair a destination that hangs, but can always leave it only a third of the slots.
func offerLimit(s *read.State, r *read.Receiver) string {
	slots, _ := s.Slots(r.Lane)
	limit, held := max(1, slots/3), heldSlots(r)
	isLong := hasLongRun(s, r) || timesOut(s, r, held) || r.Outage.Took >= share.LongRun
	holdsMany := r.IsPausedFor(store.SlotsHeld) || (isLong && held > int64(limit)) // it takes the slots back after that pause
	isSet := r.Flow != nil && r.Flow.Rules.Limit.Concurrency > 0 && r.Flow.Rules.Limit.Concurrency <= limit
	sharesWorker := slices.ContainsFunc(s.Processes, func(p store.Process) bool {
		return p.Kind == "worker" && slices.Contains(p.Lanes, r.Lane) && len(p.Receivers) > 1
	})
	if !holdsMany || isSet || !sharesWorker {
		return ""
	}
	return "If other receivers need the slots that it is occupying, run `" + command.LimitReceiver(r.Key, limit) +
		"`, and remove that limit later with --reset. "
}

// hanging finds workers with runs that ignore the end of their context. Only a restart frees these slots.
func hanging(s *read.State, open []*read.Receiver) (found []Finding) {
	for _, worker := range s.Processes {
		runs, total := s.Reports[worker.ID].Hanging, 0
		for _, n := range runs {
			total += n
		}
		if total == 0 {
			continue
		}
		keys := slices.Sorted(maps.Keys(runs))
		heldUp := read.Where(open, func(r *read.Receiver) bool {
			return runs[r.Key] > 0 || (total >= worker.Slots && slices.Contains(worker.Lanes, r.Lane))
		})
		since, deliveries, wait := wait(s, heldUp...)
		found = append(found, Finding{
			Kind: SlotsHeld, Receivers: keys, Explains: read.KeysOf(heldUp), Since: since, Deliveries: deliveries,
			What: fmt.Sprintf("runs of %s are hanging in %d of the %d slots of worker %s%s: %s",
				phrase.Receivers(keys), total, worker.Slots, phrase.ProcessName(worker.ID),
				listHanging(s.Reports[worker.ID].HangingDeliveries), wait),
			Details: []string{phrase.For(keys...).Say(
				"The receiver didn't return when its context was cancelled, so these runs count as failed attempts.")},
			Remedy: Remedy{Advice: "Restart that worker to free the slots. To list the processes:", Command: command.Processes},
		})
	}
	return found
}

func listHanging(ids []int64) string {
	var shown []string
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		shown = append(shown, fmt.Sprint(id))
	}
	switch len(shown) {
	case 0:
		return ""
	case 1:
		return " (delivery " + shown[0] + ")"
	}
	return " (deliveries " + phrase.List(shown) + ")"
}

// slowKey is a key with long runs.
type slowKey struct {
	target string
	runs   int
}

// slowKeys returns the keys whose runs hold slots while deliveries wait, most runs first.
func slowKeys(s *read.State, r *read.Receiver) (keys []slowKey) {
	if r.Flow == nil || !s.Owes(r, read.GraceTime) {
		return nil
	}
	runs := map[string]int{}
	for _, d := range r.Runs {
		if d.Target != "" && s.IsAlive(d.ClaimedBy) && s.Age(d.TakenAt) >= share.LongRun {
			runs[d.Target]++
		}
	}
	for _, target := range slices.Sorted(maps.Keys(runs)) {
		keys = append(keys, slowKey{target, runs[target]})
	}
	slices.SortStableFunc(keys, func(a, b slowKey) int { return cmp.Compare(b.runs, a.runs) })
	return keys
}

func listSlowKeys(keys []slowKey) string {
	var shown []string
	for _, key := range keys {
		shown = append(shown, fmt.Sprintf("%s (%d)", phrase.Brief(key.target), key.runs))
	}
	return "Keys with long runs: " + phrase.List(shown)
}

// limitPerKey advises a concurrency per key if the slowest key has more than a tenth of the slots.
func limitPerKey(r *read.Receiver, slowest slowKey, slots int) Remedy {
	if whole := r.Flow.Rules.Limit.Concurrency; whole > 0 {
		slots = min(slots, whole)
	}
	perKey := max(slots/10, 1)
	if slowest.runs <= perKey {
		return Remedy{}
	}
	return Remedy{
		Advice:  "Limit the concurrency per key, so that other keys get slots once these runs have finished:",
		Command: command.LimitEachKey(r.Key, perKey),
	}
}

// keysHang reports whether other keys wait, because the long runs of a few fill the receiver's concurrency.
func keysHang(s *read.State, r *read.Receiver, keys []slowKey) bool {
	if !r.IsLimited() || len(keys) == 0 || keys[0].runs == 1 {
		return false
	}
	full := r.Flow.Wait.Reason == flow.Concurrency && r.Keys(flow.Turn) > 0
	return full && !s.IsActive(r) && s.Age(r.RunningSince) >= read.GraceTime
}

// isSlow reports whether long runs hold half of the slots while deliveries wait, and will for long.
func isSlow(s *read.State, r *read.Receiver) bool {
	slots, busy := s.Slots(r.Lane)
	held := min(heldSlots(r), int64(busy))
	if !s.WaitsFor(r, 0) || willBeDone(r) || r.IsLimited() || held*2 < int64(slots) {
		return false
	}
	// A row stays running if its outcome can't be recorded, so it only looks like a long run. It is reported as stuck.
	if slices.ContainsFunc(r.Runs, func(d store.Delivery) bool { return d.LostRuns > 1 && s.IsOlder(d.DueAt, read.PersistentAfter) }) {
		return false
	}
	// After timeouts the oldest deliveries wait for their retries. So their age counts here too.
	return (s.WaitsFor(r, read.GraceTime) && hasLongRun(s, r)) || (s.Owes(r, read.GraceTime) && timesOut(s, r, held))
}

// timesOut reports whether the runs in the held slots have been long and have failed. Such runs
// can start together, so that none of them is long yet.
func timesOut(s *read.State, r *read.Receiver, held int64) bool {
	span := s.Age(s.At.Add(-time.Minute).Truncate(time.Minute))
	ended := s.Outcomes(r, span)
	return ended.Failed+ended.Retried > ended.Succeeded &&
		time.Duration(read.Attempts(ended))*share.LongRun <= time.Duration(held)*span
}
