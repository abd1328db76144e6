package flowrows

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// blockedShown is the length of flow.State.Blocked.
const blockedShown = 5

// overview has the rows that Table.Flows reads.
type overview struct {
	Now     time.Time
	Rules   []RuleRow
	Own     []ownState
	Waits   []waitCount
	Blocked []blockedKey
}

// ownState is the state of a whole receiver.
type ownState struct {
	receiver string
	State
}

// scanOwnState reads the receiver, waits and state.
func scanOwnState(r scan.Row, s *ownState) error {
	var waits string
	var text []byte
	err := r.Scan(&s.receiver, &waits, &text)
	s.Waits = flow.Reason(waits)
	s.Decode(text)
	return err
}

// waitCount counts the keys of a receiver with the same reason, and the held rows of blocked ones.
type waitCount struct {
	receiver, waits string
	keys, rows      int64
}

// scanWaitCount reads the fields in their order.
func scanWaitCount(r scan.Row, c *waitCount) error {
	return r.Scan(&c.receiver, &c.waits, &c.keys, &c.rows)
}

// blockedKey is a key with a failed head.
type blockedKey struct {
	receiver string
	flow.Blocked
}

// scanBlockedKey reads the receiver, and the fields of flow.Blocked in their order.
func scanBlockedKey(r scan.Row, b *blockedKey) error {
	return r.Scan(&b.receiver, &b.Target, &b.Delivery, &b.Behind, scan.Time(&b.Since))
}

func (o overview) states() (all []flow.State) {
	states := map[string]*flow.State{}
	of := func(receiver string) *flow.State {
		if states[receiver] == nil {
			states[receiver] = &flow.State{Receiver: receiver, Keys: map[flow.Reason]int64{}}
		}
		return states[receiver]
	}
	for receiver, rows := range ByReceiver(o.Rules) {
		r := RulesOf(rows)
		settings := settingsOf(rows)
		if !r.None() || len(settings) > 0 {
			s := of(receiver)
			s.Declared = r.Declared
			s.Rules = r.Rules
			s.Settings = settings
			s.Pauses = pausesOf(rows, o.Now)
		}
	}
	for _, count := range o.Waits {
		if reason := flow.Reason(count.waits); reason != Idle {
			s := of(count.receiver)
			s.Keys[reason] = count.keys
			s.BlockedRows += count.rows
		}
	}
	for _, key := range o.Blocked {
		s := of(key.receiver)
		s.Blocked = append(s.Blocked, key.Blocked)
	}
	for _, own := range o.Own {
		if s := states[own.receiver]; s != nil && !s.Rules.Limit.None() {
			s.Wait = own.wholeWait(o.Now)
		}
	}
	for _, receiver := range slices.Sorted(maps.Keys(states)) {
		slices.SortFunc(states[receiver].Blocked, func(a, b flow.Blocked) int {
			return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Delivery, b.Delivery))
		})
		all = append(all, *states[receiver])
	}
	return all
}

func settingsOf(rows []RuleRow) (settings []flow.Setting) {
	for _, row := range rows {
		if s := row.Setting(); row.Scope != declared && !isEmpty(s) {
			settings = append(settings, s)
		}
	}
	slices.SortFunc(settings, func(a, b flow.Setting) int {
		return cmp.Or(cmp.Compare(a.Scope, b.Scope), cmp.Compare(a.Target, b.Target))
	})
	return settings
}

// pausesOf returns the pauses of keys that are in force, by target.
func pausesOf(rows []RuleRow, now time.Time) (pauses map[string]flow.Pause) {
	for _, row := range rows {
		if s := row.Setting(); s.Pause.Holds(now) {
			if pauses == nil {
				pauses = map[string]flow.Pause{}
			}
			pauses[s.Target] = *s.Pause
		}
	}
	return pauses
}

// wholeWait returns the wait of a receiver. A claim renews it as long as rows wait.
func (s State) wholeWait(now time.Time) flow.Wait {
	if s.Waits == "" || now.Sub(s.NotBefore) > 2*Horizon {
		return flow.Wait{}
	}
	wait := flow.Wait{Reason: s.Waits, Whole: true}
	if s.Waits == flow.Rate {
		wait.Until = s.NotBefore
	}
	return wait
}

// nextRun returns when the rate of a key allows a run. The key's turn can be earlier, because it is only a look.
func (s State) nextRun(rows []RuleRow, now time.Time) time.Time {
	l := RulesOf(rows).PerKey
	for _, row := range rows {
		if row.Key == s.Key {
			l = row.Setting().Over(l)
		}
	}
	return now.Add(l.Until(l.Refill(s.Bucket, now), 1))
}

// waitOf returns the result of Table.Wait. states are those of the key and of its receiver, as far as they exist.
// rows are the receiver's own rules, and those of the key.
func waitOf(states []State, rows []RuleRow, held int64, now time.Time) (wait flow.Wait) {
	var whole flow.Wait
	for _, s := range states {
		switch {
		case s.Key == stored.OwnKey:
			whole = s.wholeWait(now)
		case s.Waits == Idle:
		case s.Waits == flow.Rate:
			wait = flow.Wait{Reason: s.Waits, Until: clock.Latest(s.TurnAt, s.nextRun(rows, now))}
		case s.Waits == flow.Deferred:
			wait = flow.Wait{Reason: s.Waits, Until: s.Deferred, InCalls: RulesOf(rows).MaxEvents > 1 && !RulesOf(rows).Ordered}
		case s.Waits == flow.Running && s.Head != 0 && held > 0:
			wait = flow.Wait{Reason: flow.Order, Delivery: s.Head}
		case s.Waits == flow.Order, s.Waits == flow.Failed:
			wait = flow.Wait{Reason: s.Waits, Delivery: s.Head}
		default:
			wait = flow.Wait{Reason: s.Waits}
		}
	}
	free := wait.Reason == "" || wait.Reason == flow.Turn || wait.Reason == flow.Running
	switch {
	case whole.Reason != "" && (free || wait.Reason == flow.Share):
		wait = whole
	case free && held > 0:
		wait.Reason = flow.Turn
	}
	wait.Behind = held
	for _, pause := range pausesOf(rows, now) { // rows have only one key
		wait.Pause = &pause
	}
	return wait
}
