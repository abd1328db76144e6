package problem

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/failure"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const FailureUnreceived Kind = "failure_unreceived"

var failureUnreceivedKind = definition{
	Kind:      FailureUnreceived,
	Meaning:   "Deliveries have failed for good, and their failure event either couldn't be fired or has no receiver.",
	Reads:     unreceivedEvents,
	Reporters: []reporter{unreceived},
	Remedy: func(f Finding) Remedy {
		const advice = "If you have added the failure event's receiver since then, you can replay the event for it. " +
			"Otherwise, fix the cause, then retry the deliveries. Any that fail again will fire the failure event:"
		return do(advice, command.Retry(unreceivedOf(f, ""))).or(command.Dismiss(unreceivedOf(f, "")))
	},
	Links: func(f Finding) []command.Button {
		return linkTo(f.say("Show the deliveries"), command.List(unreceivedOf(f, waybill.Failed)).Path())
	},
}

var unreceivedEvents = read.NewFact(func(ctx context.Context, st store.Store, s *read.State) ([]failure.Unreceived, error) {
	if slices.ContainsFunc(s.Receivers, func(r *read.Receiver) bool { return r.Failed > 0 }) {
		receivers, err := failure.WithEvents(ctx, st)
		if err != nil {
			return nil, err
		}
		return failure.FindUnreceived(ctx, st, receivers)
	}
	return nil, nil
})

// unreceived finds failures that no work has followed.
func unreceived(s *read.State) (found []Finding) {
	for _, u := range unreceivedEvents.In(s) {
		key := s.Renames.Current(u.Receiver)
		_, reason, _ := strings.Cut(u.Error, stored.Unreceived+": ")
		found = append(found, Finding{
			Kind: FailureUnreceived, Receivers: []string{key}, Lane: s.LaneOf(key),
			Since: u.Since, Deliveries: u.Deliveries,
			What: fmt.Sprintf("no receiver got the failure event for %s %s; the oldest failed at %s",
				phrase.For(key).Count(u.Deliveries, "delivery to", "deliveries to"), stored.ShownName(key), s.Clock(u.Since)),
			Details: []string{phrase.Brief(reason)},
		})
	}
	return found
}

func unreceivedOf(f Finding, status waybill.Status) store.Filter {
	return store.Filter{Status: status, Receiver: f.Receiver(), Error: stored.Unreceived}
}
