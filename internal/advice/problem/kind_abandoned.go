package problem

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/read"
	"github.com/waybill-go/waybill/internal/text/words"
)

const Abandoned Kind = "abandoned"

var abandonedKind = definition{
	Kind:      Abandoned,
	Meaning:   "A subscription hasn't had a running process for a day.",
	Reporters: []reporter{abandoned},
	Remedy: forReceiver("start its program, or end the subscription; without --dry-run, this ends it:",
		tryUnsubscribe),
	Buttons: showDeliveries,
}

// abandoned finds subscriptions that an operator has probably forgotten. Their events are never deleted.
func abandoned(s *read.State) (found []Finding) {
	for _, one := range s.Subscriptions {
		if s.Age(one.ServedAt) < read.RecentTime {
			continue
		}
		found = append(found, Finding{
			Kind: Abandoned, Receivers: []string{one.Receiver}, Since: one.ServedAt, Deliveries: one.Unplanned,
			What: fmt.Sprintf("no process has served the subscription of %s since %s, and %s for it",
				one.Receiver, s.Clock(one.ServedAt), words.Count(one.Unplanned, "event is kept", "events are kept")),
		})
	}
	return found
}

// tryUnsubscribe says how many events the end of a subscription would drop.
func tryUnsubscribe(receiver string) string {
	return "bridge unsubscribe --dry-run" + command.LastArgument(receiver)
}
