package ops

import (
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/flow"
)

// declaredWithin is the time in which a new relay writes its rules.
const declaredWithin = 2 * time.Second

// ignoredFlow says what this program declares for a receiver, and its relays do not. It returns "" if
// nothing is missing, or if no relay could write its rules yet. state can be nil.
func (r *Report) ignoredFlow(receiver string, state *flow.State) string {
	own := flow.Declared(r.registry.Receiver(receiver))
	var stored flow.Rules
	if state != nil {
		stored = state.Declared
	}
	var missing string
	switch {
	case own.Ordered && !stored.Ordered:
		missing = "order"
	case !own.Limit.None() && stored.Limit.None(), !own.PerKey.None() && stored.PerKey.None():
		missing = "limits"
	default:
		return ""
	}
	claims := slices.ContainsFunc(r.Processes, func(p Process) bool {
		return p.Queue != nil && p.Queue.Flow && p.Queue.Down == "" && slices.Contains(p.Queue.Receivers, receiver) &&
			r.At.Sub(p.StartedAt).Abs() >= declaredWithin
	})
	if !claims || r.pauseOf(receiver) != nil {
		return ""
	}
	return fmt.Sprintf("this program declares %s for %s, and no running relay applies that", missing, receiver)
}

// findIgnoredFlows leaves the receiver to the other rules, because its deliveries go on.
func (r *Report) findIgnoredFlows() {
	for _, receiver := range r.Receivers {
		if text := r.ignoredFlow(receiver.Key, receiver.flow); text != "" {
			r.addFor(receiver, problem.Finding{Kind: problem.FlowIgnored, What: text})
		}
	}
}
