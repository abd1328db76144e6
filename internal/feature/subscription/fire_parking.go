package subscription

import (
	"cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/relayed"
	"github.com/waybill-go/waybill/internal/base/stored"
)

// parked returns the plan without deliveries for other services' receivers.
func (s *Subscribers) parked(reg *waybill.Registry, plan *waybill.Plan, firing relayed.Firing) *waybill.Plan {
	service := plan.Service
	if !firing.Planned {
		service = cmp.Or(service, reg.Service())
	}
	for _, d := range plan.Deliveries {
		name, _ := stored.Subscriber(d.Receiver)
		if !s.Records.Parks(name, service) {
			continue
		}
		var taken []waybill.PlannedDelivery
		switch taken, plan = takeDeliveries(plan, d.Receiver); {
		case taken == nil:
		case stored.IsPerService(plan.Event.Name):
			d.Receiver = stored.OfService(name, service)
			plan.Deliveries = append(plan.Deliveries, d)
		default:
			parked := waybill.PlannedDelivery{Receiver: stored.PlaceholderReceiver(s.Records.ParkedName(name, service))}
			plan.Deliveries = append(plan.Deliveries, parked)
		}
	}
	return plan
}
