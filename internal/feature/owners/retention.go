package owners

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
)

// Retention is how long an event stays. The zero value is the service's usual time.
type Retention struct {
	Keep time.Duration    `json:"keep,omitempty"`
	When waybill.Deletion `json:"delete,omitempty"`
}

// RetentionName returns the name of a fact of RetentionKind.
func RetentionName(event, service string) string { return event + "@" + service }

type serviceRetention struct {
	Retention
	service string
}

// RetentionsOf returns the facts of RetentionKind that a service has recorded.
func (r *Records) RetentionsOf(service string) (facts []declared.Fact) {
	for _, fact := range r.others {
		if fact.Kind == RetentionKind && r.Same(fact.Service, service) {
			facts = append(facts, fact)
		}
	}
	return facts
}

// RetentionOf returns what a service has recorded for one of its events. For an event without a service, it returns the
// longest retention among the services that receive it and have recorded one. isReceived is false if none receives it.
func (r *Records) RetentionOf(event, service string, now time.Time) (longest Retention, isReceived bool) {
	var receiving []string
	for _, receiver := range r.Receivers {
		if service == "" && r.Gets(receiver, event, "", now) {
			receiving = append(receiving, receiver.Service)
		}
	}
	found := false
	for _, one := range r.retentions[event] {
		isOwner := func(name string) bool { return r.Same(name, one.service) }
		switch {
		case !isOwner(service) && !slices.ContainsFunc(receiving, isOwner):
		case !found:
			longest, found = one.Retention, true
		default:
			longest.Keep = max(longest.Keep, one.Keep)
			if longest.When != "" && one.When != waybill.WhenSettled {
				longest.When = one.When
			}
		}
	}
	return longest, receiving != nil
}

// DeclaredRetention returns what a program declares for an event.
func DeclaredRetention(reg *waybill.Registry, event string) Retention {
	probe := waybill.Event{Name: event, Payload: json.RawMessage("{}")}
	plan, err := reg.Plan(waybill.Suppress(context.Background(), "only the retention is needed"), probe)
	if err != nil { // the name is invalid or empty
		return Retention{}
	}
	return RetentionIn(plan)
}

// RetentionIn returns the retention with which an event is about to be stored.
func RetentionIn(plan *waybill.Plan) Retention {
	return Retention{plan.Keep, waybill.Deletion(plan.Event.Headers[stored.DeleteHeader])}
}

// Apply returns a copy of the plan with this retention.
func (r Retention) Apply(plan *waybill.Plan) *waybill.Plan {
	changed, event := *plan, *plan.Event
	changed.Event, changed.Keep, event.Headers = &event, r.Keep, maps.Clone(event.Headers)
	delete(event.Headers, stored.DeleteHeader)
	if r.When != "" {
		if event.Headers == nil {
			event.Headers = map[string]string{}
		}
		event.Headers[stored.DeleteHeader] = string(r.When)
	}
	return &changed
}
