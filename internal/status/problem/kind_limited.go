package problem

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const Limited Kind = "limited"

var limitedKind = definition{
	Kind:    Limited,
	Meaning: "Deliveries are waiting because of a limit, and the backlog is growing.",
	Reads:   justFreed,
	Links:   showLimits,
}

// justFreed has the growing backlogs for which an operator may just have freed a blocked or paused key. Their
// rates are still those of the time before.
var justFreed = read.NewFact(func(ctx context.Context, st store.Store, s *read.State) (map[string]bool, error) {
	growing := read.Where(s.Receivers, func(r *read.Receiver) bool { return r.Grows && r.IsLimited() })
	if len(growing) == 0 {
		return nil, nil
	}
	freed, err := s.ChangedSince(ctx, st, s.At.Add(-time.Minute), func(a read.Action) bool {
		return a.Action == "retry" || a.Action == "resume" || a.Filter.Status == "failed"
	})
	isFreed := map[string]bool{}
	for _, r := range growing {
		isFreed[r.Key] = slices.Contains(freed, r.Key) || slices.Contains(freed, "")
	}
	return isFreed, err
})

// limited finds backlogs that grow because of a limit. One that shrinks is the purpose of the limit.
func limited(s *read.State, open []*read.Receiver) (found []Finding) {
	for _, r := range open {
		hasOtherCause := r.IsBlocked() || r.Waits.Held > 0 || waitsForEndpoints(r)
		if !r.IsLimited() || !s.WaitsFor(r, read.LateAfter) || !r.Grows || justFreed.In(s)[r.Key] || hasOtherCause {
			continue
		}
		grows := Finding{
			Kind: Limited, Since: r.WaitsSince, Deliveries: r.Waits.Limited, Remedy: limitRemedy(r),
			What: fmt.Sprintf("the backlog of %s is growing: %s", r.Name, r.Waits.Text),
		}
		if r.InPerMinute != nil {
			grows.Details = []string{ratesText(*r.InPerMinute, r.DonePerMinute, r.Key)}
		}
		grows.Remedy.Advice = ownLaneAdvice(s, r.Lane) + grows.Remedy.Advice
		found = append(found, causeOf(r, grows))
	}
	return found
}

// waitsForEndpoints reports whether the backlog is that of webhook endpoints that are down. Each try of one uses up its
// rate for a moment, but a rate is only the cause if about as many deliveries finish as it allows.
func waitsForEndpoints(r *read.Receiver) bool {
	isBelowRates := r.Waits.Reason == flow.Rate && r.DonePerMinute*r.LongestRateWait().Minutes() < 0.5
	return r.EndpointsFail && (r.Waits.Reason == flow.Deferred || isBelowRates)
}

// limitRemedy only advises a change of the limits if an operator can raise the one that the deliveries are waiting for.
func limitRemedy(r *read.Receiver) Remedy {
	if r.Waits.Reason == flow.Order || r.Waits.Reason == flow.Deferred {
		return advise(
			"Adding workers won't help, but shorter runs or more distinct keys will. To see what is running:", command.Running,
		)
	}
	return advise(
		"Adding workers won't help. This command shows the limits, and has flags to change them:", command.Limits(r.Key),
	)
}

func showLimits(f Finding) []command.Button {
	return linkTo("Show the limits", "limits?"+f.form().Encode())
}
