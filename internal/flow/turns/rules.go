package turns

import (
	"log/slog"
	"slices"

	"github.com/waybill-go/waybill/internal/flow/flowrows"
)

// FreedSearched is how many waiting keys Store.Declare checks. An ordered key can wait long for one
// delivery, which has failed or is not due. SQL by hand can remove that delivery
// without a turn request. So each Declare requests turns for the keys where it no longer has failed, or no
// longer waits. It checks the keys with the latest turns, if those are over a minute away.
const FreedSearched = 10_000

// warnOfUndeclaredFlow reports the turn requests of Fire for a receiver without keys in its rules. Fire writes them
// only if its program declares a Flow.
func warnOfUndeclaredFlow(log *slog.Logger, r flowrows.Rules, requests []Request) {
	if !r.Declared.Keyed && slices.ContainsFunc(requests, func(n Request) bool { return n.FirstID != nil }) {
		log.Warn("deliveries were fired with a flow that no relay declares, so they run without its order and limits: " +
			"declare the flow in the programs with relays")
	}
}
