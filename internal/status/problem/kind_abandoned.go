package problem

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
)

const Abandoned Kind = "abandoned"

var abandonedKind = definition{
	Kind:      Abandoned,
	Meaning:   "A subscription hasn't had a running process for a long time.",
	Reporters: []reporter{abandoned},
	Remedy: forReceiver("Start its program again. If you no longer need it, preview the unsubscribe with this command, "+
		"then repeat it without --dry-run:",
		tryUnsubscribe),
	Links: showDeliveries,
}

// abandoned finds subscriptions that an operator has probably forgotten. Their events are never deleted.
func abandoned(s *read.State) (found []Finding) {
	for _, one := range s.Subscriptions {
		if one.Service != "" || s.Age(one.ServedAt) < read.RecentTime {
			continue
		}
		found = append(found, Finding{
			Kind: Abandoned, Receivers: []string{one.Receiver}, Since: one.ServedAt, Deliveries: one.Unplanned,
			What: fmt.Sprintf("the subscriber %s hasn't been running since %s, and %s for it",
				one.Receiver, s.Clock(one.ServedAt), words.Count(one.Unplanned, "event is being kept", "events are being kept")),
		})
	}
	return found
}

// tryUnsubscribe says how many events the end of a subscription would drop.
func tryUnsubscribe(receiver string) string {
	return "bridge unsubscribe --dry-run" + command.LastArgument(receiver)
}

func unsubscribe(receiver string) string {
	return "bridge unsubscribe" + command.LastArgument(receiver)
}
