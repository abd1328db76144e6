package owners

import (
	"cmp"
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

// RetentionFact is a fact of RetentionKind. Its Retention is zero once it has ended.
type RetentionFact struct {
	declared.Fact
	Retention
	Event string
	// Was is the retention that has ended because no running process declared it. Its worker may only have been restarting.
	Was Retention
}

// Ended returns the value of a fact whose retention has ended in that way.
func (f RetentionFact) Ended() string { return `{"was":` + Encode(f.Retention) + `}` }

// RetentionsOf returns the retentions that a service has recorded. An event can have one for each of the service's names.
func (r *Records) RetentionsOf(service string) (all []RetentionFact) {
	for _, fact := range r.others {
		if fact.Kind == RetentionKind && r.Same(fact.Service, service) {
			one := RetentionFact{Fact: fact}
			one.Event, _ = stored.ServiceIn(fact.Name)
			var value struct {
				Retention
				Was Retention `json:"was"`
			}
			_ = json.Unmarshal([]byte(fact.Value), &value)
			one.Retention, one.Was = value.Retention, value.Was
			all = append(all, one)
		}
	}
	return all
}

// RetentionOf returns the longest retention that any of the services has recorded for an event.
func (r *Records) RetentionOf(event string, services ...string) (longest Retention) {
	for _, one := range r.retentions[event] {
		if slices.ContainsFunc(services, func(name string) bool { return r.Same(name, one.service) }) {
			longest = one.Longest(cmp.Or(longest, one.Retention))
		}
	}
	return longest
}

// Longest combines two declared retentions into one that deletes nothing earlier than either does.
func (r Retention) Longest(other Retention) Retention {
	r.Keep = max(r.Keep, other.Keep)
	if r.When != "" && other.When != waybill.WhenSettled {
		r.When = other.When
	}
	return r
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
