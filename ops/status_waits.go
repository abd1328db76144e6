package ops

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/engine/limit"
	"github.com/waybill-go/waybill/internal/engine/share"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// Waits says why the due deliveries of a receiver with keys or limits wait.
type Waits struct {
	// Reason is rate, concurrency, order or deferred. It is empty if more workers would help.
	Reason      string       `json:"reason,omitempty"`
	Limited     int64        `json:"limited"`                // deliveries that wait for this reason
	Text        string       `json:"text,omitempty"`         // the reason, as one sentence
	Blocked     int64        `json:"blocked"`                // deliveries behind failed ones
	BlockedKeys []BlockedKey `json:"blocked_keys,omitempty"` // at most five, the oldest first
	Paused      int64        `json:"paused,omitempty"`       // deliveries of paused keys
	PausedKeys  []KeyPause   `json:"paused_keys,omitempty"`  // by key
	// by turn, share, running, order, failed, concurrency, rate, deferred and paused
	Keys map[string]int64 `json:"keys"`
}

// slowKey is a key with long runs.
type slowKey struct {
	target string
	runs   int
}

// BlockedKey is an ordered key that waits until its failed delivery is retried or cancelled.
type BlockedKey struct {
	Target   string    `json:"target"`
	Delivery int64     `json:"delivery_id"`
	Behind   int64     `json:"behind"` // deliveries
	Since    time.Time `json:"since"`
}

// readWaits is addWaits for a report with only the receivers. It reads the tallies only if it needs them.
func (r *Report) readWaits(ctx context.Context, st store.Store) error {
	states, err := r.readFlows(ctx)
	if err != nil || len(states) == 0 {
		return err
	}
	tallies, err := st.Tallies(ctx, r.At.Add(-rateSpan-time.Minute))
	if err != nil {
		return err
	}
	r.addTallies(tallies)
	r.addLanes()
	r.addPauses()
	return r.addWaits(ctx, st, states)
}

// addWaits separates the deliveries that wait for a worker from those that wait for order or limits.
func (r *Report) addWaits(ctx context.Context, st store.Store, states map[string]*flow.State) error {
	for _, receiver := range r.Receivers {
		state := states[receiver.Key]
		if state == nil || !hasRules(state) && len(state.Keys) == 0 {
			continue
		}
		receiver.flow = state
		receiver.Flow = flowOf(state.Rules)
		receiver.Waits = &Waits{Keys: map[string]int64{}}
		for reason, keys := range state.Keys {
			receiver.Waits.Keys[string(reason)] = keys
		}
		if err := r.addPausedKeys(ctx, receiver); err != nil {
			return err
		}
		if err := r.addBlocked(ctx, st, receiver); err != nil {
			return err
		}
		r.addLimited(receiver)
		if err := r.addSlowKeys(ctx, st, receiver); err != nil {
			return err
		}
	}
	return nil
}

// addSlowKeys finds the keys whose runs hold slots while deliveries wait.
func (r *Report) addSlowKeys(ctx context.Context, st store.Store, receiver *Receiver) error {
	if !r.hasLongRun(receiver) || !r.owes(receiver, graceTime) {
		return nil
	}
	running, err := st.Deliveries(ctx, store.Filter{Receiver: receiver.Key, Status: waybill.Running, Limit: -1})
	runs := map[string]int{}
	for _, d := range running {
		if d.Target != "" && r.alive(d.ClaimedBy) && r.At.Sub(d.TakenAt) >= share.LongRun {
			runs[d.Target]++
		}
	}
	for target, n := range runs {
		receiver.slowKeys = append(receiver.slowKeys, slowKey{target, n})
	}
	slices.SortFunc(receiver.slowKeys, func(a, b slowKey) int {
		return cmp.Or(cmp.Compare(b.runs, a.runs), cmp.Compare(a.target, b.target))
	})
	return err
}

// addBlocked takes the deliveries behind failed ones, and those of paused keys, out of the backlog.
func (r *Report) addBlocked(ctx context.Context, st store.Store, receiver *Receiver) error {
	w := receiver.Waits
	// The next claim removes the block of a retried or cancelled one.
	if receiver.Failed > 0 && len(receiver.flow.Blocked) > 0 {
		for _, key := range receiver.flow.Blocked {
			w.BlockedKeys = append(w.BlockedKeys, BlockedKey(key))
		}
		w.Blocked = receiver.flow.BlockedRows
	}
	due := receiver.Ready - receiver.queued
	receiver.blocked = min(w.Blocked+w.Paused, due)
	receiver.Ready -= receiver.blocked
	if receiver.blocked == 0 {
		return nil
	}
	receiver.forecastEnd()
	if due > receiver.blocked {
		// This counts the old deliveries, because new ones come and go between two reads.
		old, err := st.Matching(ctx, store.Filter{
			Receiver: receiver.Key, Status: waybill.Pending, DueBefore: r.At.Add(-restartTime),
		})
		if err != nil || int64(old)-receiver.inBackoff > receiver.blocked {
			return err
		}
	}
	receiver.waits = receiver.queuedSince // all other pending ones are new
	receiver.pendingSince = time.Time{}
	return nil
}

// addLimited leaves in Ready only the deliveries that more workers could start within a minute.
//
// Autoscalers add workers for Ready, so deliveries behind a limit must not count. The limit that the last claim
// has found is not enough to decide that: a receiver also reaches its limit for a moment while it really waits
// for slots. So the limit is the reason only if the lane has free slots, or if the limits would allow less than
// a tenth more deliveries than are done now.
func (r *Report) addLimited(receiver *Receiver) {
	w := receiver.Waits
	pending := receiver.Ready - receiver.queued
	if pending == 0 || r.paused(receiver) {
		return
	}
	reason, whole := r.limitReached(receiver)
	turns := receiver.flow.Keys[flow.Turn] + receiver.flow.Keys[flow.Share]
	headroom := receiver.headroom()
	couldStart := receiver.queued > 0 || !whole && turns > 0
	needsSlots := r.isCrowded(receiver.Lane) && couldStart && headroom > max(1, receiver.DonePerMinute/10)
	if reason == "" || needsSlots {
		receiver.Ready = receiver.queued + int64(min(float64(pending), headroom))
		if turns > 0 && receiver.hasKeys() {
			w.Text = words.Count(turns, "key waits for its turn", "keys wait for their turns")
		}
		return
	}
	receiver.Ready = receiver.queued
	w.Reason = string(reason)
	w.Limited = pending
	w.Text = words.Count(pending, "delivery waits", "deliveries wait") + " for " + receiver.limitText(reason, whole)
}

// limitReached returns the limit that the last claim has found, and whether it is that of the whole
// receiver. Of the limits of keys it returns the most frequent one.
func (r *Report) limitReached(receiver *Receiver) (found flow.Reason, whole bool) {
	state := receiver.flow
	// The state stays while no relay claims. So a wait needs a delivery or a time that can end it.
	busy := receiver.queued+receiver.Running+receiver.Retrying+receiver.Scheduled > 0 || r.endedAttempts(receiver)
	switch wait := state.Wait; {
	case wait.Reason == flow.Concurrency && busy:
		return wait.Reason, true
	// A small burst is used up for a moment after each claim. And a key has its share for the moment of a short run.
	case state.Keys[flow.Share] > 0 && !receiver.usesRate():
		return "", false
	case wait.Reason == flow.Rate && (busy || r.At.Sub(wait.Until) < graceTime):
		return wait.Reason, true
	case state.Keys[flow.Share] > 0:
		return flow.Rate, state.Rules.PerKey.Rate == 0 && state.Rules.Limit.Rate > 0
	}
	for _, reason := range []flow.Reason{flow.Rate, flow.Deferred, flow.Concurrency, flow.Order} {
		if state.Keys[reason] > state.Keys[found] && (busy || reason == flow.Rate || reason == flow.Deferred) {
			found = reason
		}
	}
	return found, false
}

// endedAttempts reports whether attempts have ended in the last minutes.
func (r *Report) endedAttempts(receiver *Receiver) bool {
	return slices.ContainsFunc(since(receiver.tallies, r.At.Add(-graceTime)), func(t store.Tally) bool {
		return t.Succeeded+t.Failed+t.Retried > 0
	})
}

// isCrowded reports whether a new message of the lane has to wait for a slot.
func (r *Report) isCrowded(lane string) bool {
	var queued int64
	for _, receiver := range r.Receivers {
		if receiver.Lane == lane {
			queued += receiver.queued
		}
	}
	slots, busy := r.slots(lane)
	return busy >= slots || queued > int64(slots)
}

// isLimited reports whether more workers would not shorten the backlog.
func (r *Receiver) isLimited() bool { return r.Waits != nil && r.Waits.Reason != "" }

// hasKeys reports whether the store may have more than the empty key for the receiver.
func (r *Receiver) hasKeys() bool {
	var keys int64
	for _, n := range r.flow.Keys {
		keys += n
	}
	return r.flow.Rules.Keyed || keys > 1
}

// ceiling returns how many runs the limits allow at the same time, and per second. Both can be infinite.
func (r *Receiver) ceiling() (runs, rate float64) {
	if r.flow == nil {
		return math.Inf(1), math.Inf(1)
	}
	rules := r.flow.Rules
	keys := 0.0
	for reason, n := range r.flow.Keys {
		if reason != flow.Failed && reason != flow.Deferred && reason != flow.Paused {
			keys += float64(n)
		}
	}
	keyRuns, keyRate := allowance(rules.PerKey)
	runs, rate = max(keys, 1)*keyRuns, max(keys, 1)*keyRate
	for _, setting := range r.flow.Settings {
		if setting.Scope == flow.OneKey { // it may have no work, so this is an upper bound
			ownRuns, ownRate := allowance(setting.Over(rules.PerKey))
			runs, rate = runs+ownRuns, rate+ownRate
		}
	}
	if rules.Ordered {
		runs = max(keys, 1)
	}
	wholeRuns, wholeRate := allowance(rules.Limit)
	return min(runs, wholeRuns), min(rate, wholeRate)
}

func allowance(l limit.Limit) (runs, rate float64) {
	runs, rate = math.Inf(1), math.Inf(1)
	if l.Concurrency > 0 {
		runs = float64(l.Concurrency)
	}
	if l.Rate > 0 {
		rate = l.Rate
	}
	return runs, rate
}

// headroom returns how many more deliveries the limits allow per minute than are done now.
func (r *Receiver) headroom() float64 {
	runs, rate := r.ceiling()
	perSlot := max(r.DonePerMinute/float64(max(r.Running, 1)), 1)
	return max(0, min(rate*60-r.DonePerMinute, (runs-float64(r.Running))*perSlot))
}

// usesRate reports whether nearly as many deliveries are done as the rates allow.
func (r *Receiver) usesRate() bool {
	_, rate := r.ceiling()
	return r.DonePerMinute >= 0.9*rate*60
}

// limitText ends the sentence "deliveries wait for".
func (r *Receiver) limitText(reason flow.Reason, whole bool) string {
	keys := words.Count(cmp.Or(r.flow.Keys[reason], r.flow.Keys[flow.Share]), "key", "keys")
	switch {
	case whole:
		return describeLimit(limitOf(r.flow, flow.Receiver, ""), reason)
	case reason == flow.Order:
		return "earlier ones, in the order of " + keys
	case reason == flow.Deferred:
		return "a destination that has deferred " + keys
	}
	return fmt.Sprintf("the %s of %s", reason, keys)
}

// describeLimit returns a text such as "the rate of 20/s, set by ann@host".
func describeLimit(s LimitState, reason flow.Reason) string {
	text := "the rate of " + rateText(s.InForce.Rate)
	set := s.Set != nil && s.Set.Rate != nil
	if reason == flow.Concurrency {
		text = fmt.Sprint("the concurrency of ", s.InForce.Concurrency)
		set = s.Set != nil && s.Set.Concurrency != nil
	}
	if set && s.By != "" {
		text += ", set by " + Brief(s.By)
	}
	return text
}

// withoutSlots says which deliveries would also wait with more slots, or returns "".
func (r *Receiver) withoutSlots() string {
	var parts []string
	if r.isLimited() {
		parts = append(parts, r.Waits.Text)
	}
	if r.blocked > 0 && r.Waits.Blocked > 0 {
		parts = append(parts, words.Count(min(r.blocked, r.Waits.Blocked), "delivery waits behind a failed one",
			"deliveries wait behind failed ones"))
	}
	if r.blocked > 0 && r.Waits.Paused > 0 {
		parts = append(parts, words.Count(r.Waits.Paused, "delivery has a paused key", "deliveries have a paused key"))
	}
	return strings.Join(parts, "; ")
}

// endWait removes a reason that another cause has replaced.
func (r *Receiver) endWait() {
	if r.Waits != nil {
		r.Waits.Reason, r.Waits.Limited, r.Waits.Text = "", 0, ""
	}
}
