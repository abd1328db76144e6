package read

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/flow/limit"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// Waits says why the due deliveries of a receiver with keys or limits wait. ops.Waits describes the fields.
type Waits struct {
	Reason      flow.Reason
	Limited     int64
	Text        string
	Blocked     int64
	BlockedKeys []flow.Blocked
	Paused      int64
	PausedKeys  []KeyPause
	Held        int64 // the due ones of Blocked and Paused
}

// readWaits separates the deliveries that wait for a worker from those that wait for order or limits.
func (b *Backlog) readWaits(ctx context.Context, st store.Store, states map[string]*flow.State) error {
	for _, r := range b.Receivers {
		if state := states[r.Key]; state != nil && (HasRules(state) || len(state.Keys) > 0) {
			r.Flow = state
		}
	}
	for _, r := range Where(b.Receivers, func(r *Receiver) bool { return r.Flow != nil }) {
		b.addRivals(r)
		if err := b.readPausedKeys(ctx, flowrows.TableOf(st), r); err != nil {
			return err
		}
		if err := b.readHeld(ctx, st, r); err != nil {
			return err
		}
		b.addLimited(r)
	}
	return nil
}

// readPausedKeys counts the deliveries of each paused key. Those behind a failed delivery count as blocked.
func (b *Backlog) readPausedKeys(ctx context.Context, flows flowrows.Table, r *Receiver) error {
	for _, target := range slices.Sorted(maps.Keys(r.Flow.Pauses)) {
		wait, err := flows.Wait(ctx, r.Key, target)
		if err != nil {
			return err
		}
		pause := b.KeyPause(r.Key, target, wait.Pause)
		if pause == nil { // it has just ended
			continue
		}
		pause.Waiting = wait.Behind
		r.Waits.PausedKeys = append(r.Waits.PausedKeys, *pause)
		if wait.Reason != flow.Failed {
			r.Waits.Paused += wait.Behind
		}
	}
	return nil
}

// readHeld takes the deliveries behind failed ones, and those of paused keys, out of the backlog.
func (b *Backlog) readHeld(ctx context.Context, st store.Store, r *Receiver) error {
	w := &r.Waits
	// The next claim removes the block of a retried or cancelled one.
	if r.Failed > 0 && len(r.Flow.Blocked) > 0 {
		w.BlockedKeys, w.Blocked = r.Flow.Blocked, r.Flow.BlockedRows
	}
	due := r.Due - r.Queued
	w.Held = min(w.Blocked+w.Paused, due)
	r.Ready -= w.Held
	if w.Held == 0 {
		return nil
	}
	if due > w.Held {
		// This counts the old deliveries, because new ones come and go between two reads.
		filter := store.Filter{Receiver: r.Key, Status: waybill.Pending, DueBefore: b.At.Add(-RestartTime)}
		old, err := st.Matching(ctx, store.CountRequest{Filter: filter})
		if err != nil || int64(old)-r.inBackoff > w.Held {
			return err
		}
	}
	r.WaitsSince = r.QueuedSince // all other pending ones are new
	r.PendingSince = time.Time{}
	return nil
}

// addLimited leaves in Ready only the deliveries that more workers could start within a minute.
//
// Autoscalers add workers for Ready, so deliveries behind a limit must not count. The limit that the last claim
// has found is not enough to decide that: a receiver also reaches its limit for a moment while it really waits
// for slots. So the limit is the reason only if the lane has free slots, or if the limits would allow less than
// a tenth more deliveries than are done now.
func (b *Backlog) addLimited(r *Receiver) {
	pending := r.Ready - r.Queued
	if pending == 0 || r.IsPaused() {
		return
	}
	reason, whole := b.limitReached(r)
	turns := r.Keys(flow.Turn) + r.Keys(flow.Share)
	headroom := r.headroom()
	couldStart := r.Queued > 0 || (!whole && turns > 0)
	needsSlots := b.isCrowded(r.Lane) && couldStart && headroom > max(1, r.DonePerMinute/10)
	if reason == "" || needsSlots {
		r.Ready = r.Queued + r.RunsFor(int64(min(float64(pending), headroom)))
		if turns > 0 && r.hasKeys() {
			r.Waits.Text = words.Count(turns, "key is waiting for its turn", "keys are waiting for their turns")
		}
		return
	}
	r.Ready = r.Queued
	r.Waits.Reason = reason
	if reason == flow.Concurrency && !whole && r.TakesMany() { // no operator can raise that limit
		r.Waits.Reason = flow.Order
	}
	r.Waits.Limited = pending
	r.Waits.Text = r.Nouns().Count(pending, "delivery is waiting", "deliveries are waiting") + " for " + r.limitText(reason, whole)
	if reason == flow.Rate && len(r.sharedWith) > 0 {
		r.Waits.Text += ", shared with " + phrase.List(r.sharedWith)
	}
}

// limitReached returns the limit that the last claim has found, and whether it is that of the whole
// receiver. Of the limits of keys it returns the most frequent one.
func (b *Backlog) limitReached(r *Receiver) (found flow.Reason, whole bool) {
	state := r.Flow
	// The state stays while no relay claims. So a wait needs a delivery or a time that can end it.
	busy := r.Queued+r.Running+r.Retrying+r.Scheduled > 0 || b.IsActive(r)
	switch wait := state.Wait; {
	case wait.Reason == flow.Concurrency && busy:
		return wait.Reason, true
	// A small burst is used up for a moment after each claim. And a key has its share for the moment of a short run.
	case state.Keys[flow.Share] > 0 && !r.usesRate():
		return "", false
	case wait.Reason == flow.Rate && (busy || b.Age(wait.Until) < GraceTime):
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

// isCrowded reports whether a new message of the lane has to wait for a slot.
func (b *Backlog) isCrowded(lane string) bool {
	var queued int64
	for _, r := range b.ReceiversOf(lane) {
		queued += r.Queued
	}
	slots, busy := b.Slots(lane)
	return busy >= slots || queued > int64(slots)
}

// hasKeys reports whether the store may have more than the empty key for the receiver.
func (r *Receiver) hasKeys() bool {
	var keys int64
	for _, n := range r.Flow.Keys {
		keys += n
	}
	return r.Flow.Rules.Keyed || keys > 1
}

// ceiling returns how many runs the limits allow at the same time, and per second. Both can be infinite.
func (r *Receiver) ceiling() (runs, rate float64) {
	rules := r.Flow.Rules
	keys := 0.0
	for reason, n := range r.Flow.Keys {
		if reason != flow.Failed && reason != flow.Deferred && reason != flow.Paused {
			keys += float64(n)
		}
	}
	keyRuns, keyRate := allowance(rules.PerKey)
	runs, rate = max(keys, 1)*keyRuns, max(keys, 1)*keyRate
	for _, setting := range r.Flow.Settings {
		if setting.Scope == flow.OneKey { // it may have no work, so this is an upper bound
			ownRuns, ownRate := allowance(setting.Over(rules.PerKey))
			runs, rate = runs+ownRuns, rate+ownRate
		}
	}
	if rules.Ordered {
		runs = max(keys, 1)
	}
	wholeRuns, wholeRate := allowance(limit.Limit{Concurrency: rules.Limit.Concurrency, Rate: r.wholeRate()})
	return min(runs, wholeRuns), min(rate, wholeRate)
}

// LongestRateWait returns the longest time that one of the receiver's rates puts between two runs.
func (r *Receiver) LongestRateWait() time.Duration {
	_, whole := allowance(r.Flow.Rules.Limit)
	_, perKey := allowance(r.Flow.Rules.PerKey)
	lowest := min(whole, perKey)
	for _, setting := range r.Flow.Settings {
		_, own := allowance(setting.Over(limit.Limit{}))
		lowest = min(lowest, own)
	}
	members := float64(len(r.rivals) + 1) // they take turns
	return time.Duration(min(members/lowest, RecentTime.Seconds()*365) * float64(time.Second))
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
	return max(0, min(rate*60*r.mostPerRun()-r.DonePerMinute, (runs-float64(r.Running))*perSlot))
}

// usesRate reports whether nearly as many deliveries are done as the rates allow.
func (r *Receiver) usesRate() bool {
	_, rate := r.ceiling()
	return r.DonePerMinute >= 0.9*rate*60
}

// limitText ends the sentence "deliveries wait for".
func (r *Receiver) limitText(reason flow.Reason, whole bool) string {
	keys := words.Count(cmp.Or(r.Keys(reason), r.Keys(flow.Share)), "key", "keys")
	switch {
	case whole:
		return describeLimit(LimitOf(r.Flow, flow.Receiver, ""), reason)
	case r.Waits.Reason == flow.Order && r.hasKeys():
		return r.Nouns().Say("earlier deliveries with the same key")
	case r.Waits.Reason == flow.Order:
		return r.Nouns().Say("earlier deliveries")
	case reason == flow.Deferred && r.RestsAfterErrors():
		return "the wait after a failed or deferred call for " + keys
	case reason == flow.Deferred:
		return "a destination that asked Waybill to slow down for " + keys
	}
	return fmt.Sprintf("the %s limit of %s", reason, keys)
}

// describeLimit returns a text such as "the rate limit of 20/s, set by ann@host".
func describeLimit(l Limit, reason flow.Reason) string {
	text := "the rate limit of " + phrase.Rate(l.InForce.Rate)
	set := l.Set != nil && l.Set.Rate != nil
	if reason == flow.Concurrency {
		text = fmt.Sprint("the concurrency limit of ", l.InForce.Concurrency)
		set = l.Set != nil && l.Set.Concurrency != nil
	}
	if set && l.Set.By != "" {
		text += ", set by " + phrase.Brief(l.Set.By)
	}
	return text
}

// WithoutSlots says which deliveries would also wait with more slots, or returns "".
func (r *Receiver) WithoutSlots() string {
	var parts []string
	w := r.Waits
	if r.IsLimited() {
		parts = append(parts, w.Text)
	}
	if w.Held > 0 && w.Blocked > 0 {
		parts = append(parts, r.Nouns().Count(min(w.Held, w.Blocked), "delivery is waiting behind a failed one",
			"deliveries are waiting behind failed ones"))
	}
	if w.Held > 0 && w.Paused > 0 {
		parts = append(parts, r.Nouns().Count(w.Paused, "delivery has a paused key", "deliveries have a paused key"))
	}
	return strings.Join(parts, "; ")
}
