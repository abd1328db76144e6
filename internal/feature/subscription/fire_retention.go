package subscription

import (
	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/relayed"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
)

// withRetention returns the plan with the retention that its service has recorded. An event without a service follows the
// services that receive it.
func (s *Subscribers) withRetention(plan *waybill.Plan, firing relayed.Firing) *waybill.Plan {
	if !stored.Subscribable(plan.Event.Name) || plan.Suppressed != "" {
		return plan
	}
	var receiving []string
	if plan.Service == "" {
		for _, receiver := range s.recordsOf(plan.Event.Name, "") {
			receiving = append(receiving, receiver.Service)
		}
	}
	// The relay that happens to fire an incoming row has no say.
	own, isIncoming := owners.RetentionIn(plan), firing.Subscribed != nil
	recorded := s.Records.RetentionOf(plan.Event.Name, plan.Service)
	if receiving != nil {
		recorded = s.Records.RetentionOf(plan.Event.Name, receiving...)
	}
	if recorded != own && (own == owners.Retention{} || (isIncoming && receiving != nil)) {
		return recorded.Apply(plan)
	}
	return plan
}
