package problem

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
)

// unavailable finds receivers that return waybill.Unavailable.
func unavailable(s *read.State, open []*read.Receiver) (found []Finding) {
	for _, r := range open {
		o := r.Outage
		if !s.IsOlder(o.Since, read.GraceTime) || r.IsPausedByOperator() {
			continue
		}
		down := s.IsOlder(o.DownSince, read.RestartTime)
		if r.Failing() > r.Deferrals.Unavailable && streakOf(s, r).failed >= few { // the ordinary errors matter more
			continue
		}
		state, deliveries := "partly unavailable", r.Deferrals.Unavailable
		if down {
			state, deliveries = "unavailable", r.Owed()-r.Scheduled
		}
		found = append(found, causeOf(r, Finding{
			Kind: Failing, Since: o.Since, Deliveries: deliveries, Down: down, Stalled: true, Unavailable: true,
			What: fmt.Sprintf("the destination of %s has been %s since %s: %s", r.Name, state, s.Clock(o.Since),
				r.Nouns().Count(deliveries, "delivery is waiting", "deliveries are waiting")),
			Details: []string{phrase.Brief(o.Error)},
			Remedy: Remedy{
				Advice: offerLimit(s, r) +
					r.Nouns().Say("Bring the destination back, and the deliveries will continue by themselves. To list the errors:"),
				Command: "bridge errors" + command.ReceiverFlag(r.Key),
			},
		}))
	}
	return found
}
