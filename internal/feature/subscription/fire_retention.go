package subscription

import (
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/relayed"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
)

// withRetention returns the plan with the retention that its service has recorded.
func (s *Subscribers) withRetention(plan *waybill.Plan, firing relayed.Firing, now time.Time) *waybill.Plan {
	if stored.Subscribable(plan.Event.Name) && plan.Suppressed == "" {
		// The relay that happens to fire an incoming row has no say.
		own, isIncoming := owners.RetentionIn(plan), firing.Subscribed != nil
		recorded, isReceived := s.Records.RetentionOf(plan.Event.Name, plan.Service, now)
		if recorded != own && (own == owners.Retention{} || (isIncoming && isReceived)) {
			plan = recorded.Apply(plan)
		}
	}
	return plan
}
