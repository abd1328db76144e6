package problem

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// Outlook is what the problems mean for a receiver's forecast.
type Outlook struct {
	State  string        // why there is no DoneIn, or empty if the receiver works
	DoneIn time.Duration // 0 if it is unknown
	// Claims reports whether relays apply limits. Otherwise deliveries no longer wait for the one that the last claim
	// has found.
	Claims bool
}

// Outlook returns the outlook of one of the state's receivers.
func (v Verdict) Outlook(s *read.State, r *read.Receiver) Outlook {
	cause := v.Causes[r.Key]
	o := Outlook{
		State:  stateOf(r, cause),
		Claims: s.Unserved(r.Key, read.Relay) == "" && cause.Kind.Effect() != StopsClaims,
	}
	stalled := slices.ContainsFunc(v.Findings, func(f Finding) bool { return f.Stalled && slices.Contains(f.Receivers, r.Key) })
	_, busy := s.Slots(r.Lane)
	isIgnored := busy == 0 && r.IsAllQueued() && s.WaitsFor(r, read.RestartTime)
	if stalled || isIgnored || o.State != "" || s.Unserved(r.Key, read.Worker) != "" {
		return o
	}
	if r.DoneIn == 0 && r.Waiting+heldSlots(r) > 0 { // their time is unknown
		return o
	}
	// The rates are those of the other keys. They say neither when a key's pause ends, nor how fast it will run then.
	if r.Waits.Paused > 0 || (r.Keys(flow.Deferred) > 0 && r.Waits.Limited > 0) {
		return o
	}
	// The work ends no sooner than the last backoff or lost run. Those do not make a backlog late.
	o.DoneIn = max(r.DoneIn, r.RetriesUntil.Sub(s.At))
	for _, run := range r.LostRuns {
		o.DoneIn = max(o.DoneIn, run.LeaseEndsAt.Sub(s.At))
	}
	return o
}

func stateOf(r *read.Receiver, cause Finding) string {
	switch {
	case cause.Kind.Effect() != KeepsState:
		return string(cause.Kind)
	case r.IsPausedByOperator() && !onlyTypesAreQuarantined(r):
		return "paused"
	case cause.Down:
		return "down"
	case r.Pause != nil:
		return r.Pause.Cause
	case r.IsBlocked():
		return "blocked"
	case r.Grows:
		return "grows"
	}
	return ""
}

// onlyTypesAreQuarantined reports whether a queue only looks paused because its other task types have no backlog.
func onlyTypesAreQuarantined(r *read.Receiver) bool {
	byOperator := func(p read.KeyPause) bool { return p.Waiting > 0 && r.Flow.Pauses[p.Target].Cause != store.Quarantined }
	return !r.IsPausedFor("") && !slices.ContainsFunc(r.Waits.PausedKeys, byOperator)
}
