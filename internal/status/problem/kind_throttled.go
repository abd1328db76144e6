package problem

import (
	"slices"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

const Throttled Kind = "throttled"

var throttledKind = definition{
	Kind:          Throttled,
	RetriesFailed: true,
	Meaning:       "Deliveries are waiting because their destination is asking you to slow down.",
	Effect:        NamesState,
	Links:         showDeliveries,
}

// throttled finds receivers whose destination asks to wait. Workers pause them for that
// time, but the deferred deliveries can wait longer than the pause.
func throttled(s *read.State, open []*read.Receiver) (found []Finding) {
	for _, r := range open {
		deferred := r.Deferred && s.IsOlder(r.FailingSince, read.LateAfter)
		onlyFails := r.RestsAfterErrors() && len(r.Newest) > 0 && !slices.ContainsFunc(r.Newest, read.WasDeferred)
		postponed := r.Waits.Reason == flow.Deferred && s.WaitsFor(r, read.LateAfter) && !onlyFails
		paused := r.IsPausedFor(store.Throttled) && s.Owes(r, read.LateAfter)
		if r.EndpointsFail || (!deferred && !postponed && !paused) {
			continue
		}
		what := r.Name + " is being throttled by its destination"
		reason := r.LastError
		fix := command.Steps{command.RetryNow(r.Key, "")}
		if r.Pause != nil {
			what += ", so it is paused until " + s.Clock(r.Pause.Until)
			reason = r.Pause.Reason
			fix = command.Steps{command.Resume(r.Lane, r.Key), fix[0]}
		} else if keys := r.Keys(flow.Deferred); keys > 0 {
			what += " for " + words.Count(keys, "key", "keys")
		}
		advice := "Nothing is lost. To try again without waiting:"
		if stored.AsynqQueue(r.Key) != "" {
			advice = "Nothing is lost. Run `" + listOf(stored.Retrying, r.Key).String() + " --show-payload` to see the tasks that " +
				"have returned Defer. To try again without waiting:"
		}
		since, deliveries, wait := waitSinceDue(s, r)
		found = append(found, causeOf(r, Finding{
			Kind: Throttled, Since: since, Deliveries: deliveries,
			What:    what + ": " + wait,
			Details: []string{phrase.Brief(reason)},
			Remedy:  do(advice, fix...),
		}))
	}
	return found
}
