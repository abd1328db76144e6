package ops

import (
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
)

// endpointsSilentFor is how long several endpoints may be down without a success at any other one.
const endpointsSilentFor = 15 * time.Minute

// onlyEndpointsFail reports whether the failures of a receiver of package webhooks are no problem for an operator.
// Among many customers, some endpoint is always down, and only its owner can repair it. But if several are down
// and nothing succeeds, the cause can be the operator's own network.
func (r *Report) onlyEndpointsFail(receiver *Receiver) bool {
	if receiver.flow == nil || !strings.HasPrefix(receiver.LastError, stored.EndpointError) {
		return false
	}
	recent := since(receiver.tallies, r.At.Add(-endpointsSilentFor))
	succeeds := slices.ContainsFunc(recent, func(tally store.Tally) bool { return tally.Succeeded > 0 })
	return succeeds || receiver.flow.Keys[flow.Deferred] <= 1
}
