package owners

import (
	"cmp"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
)

// LackedFor is how long a receiver keeps getting an event that no running release declares, in case of a rollback.
const LackedFor = 24 * time.Hour

// First returns the first name of a service. A rename changes no other fact, so that name stands for all of them.
func (r *Records) First(service string) string {
	for range r.services { // a circle that was made by hand must end too
		fact, _ := r.Fact(RenamedKind, service)
		if fact.Value == "" {
			break
		}
		service = fact.Value
	}
	return service
}

// Same reports whether two names belong to one service.
func (r *Records) Same(a, b string) bool { return a == b || r.First(a) == r.First(b) }

// NamesOf returns all names of a service.
func (r *Records) NamesOf(service string) []string {
	others := slices.DeleteFunc(slices.Clone(r.services), func(other string) bool { return other == service || !r.Same(other, service) })
	return append(others, service)
}

// IsOthers reports whether a receiver's name belongs to another service than this one.
func (r *Records) IsOthers(name, service string) bool {
	owner := r.Receiver(name)
	return owner != nil && !r.Same(owner.Service, service)
}

// IsAdopting reports whether a name's owner is still sorting out its rows.
func (r *Records) IsAdopting(name string) bool {
	return r.Receiver(name) != nil && r.Receiver(name).Adopting
}

// Gets reports whether a recorded receiver gets an event of a service. Every service gets those without one.
func (r *Records) Gets(receiver *Receiver, event, service string, now time.Time) bool {
	includes := func(name string) bool {
		lacked := receiver.Events[name]
		return (name == event || stored.Matches(name, event)) && (lacked.IsZero() || now.Sub(lacked) < LackedFor)
	}
	return slices.ContainsFunc(receiver.Names, includes) && (service == "" || r.Same(receiver.Service, service))
}

// StillDeclares reports whether a release that was last seen running declares the receiver for an event.
func (r *Receiver) StillDeclares(event string) bool {
	return slices.ContainsFunc(r.Names, func(name string) bool {
		return r.Events[name].IsZero() && (name == event || stored.Matches(name, event))
	})
}

// WithFailureEvent returns the receiver with the OnFailure that its service has recorded, unless it has its own.
func (r *Records) WithFailureEvent(receiver *waybill.Receiver) *waybill.Receiver {
	recorded := r.Receiver(cmp.Or(receiver.RenamedTo(), receiver.Key))
	if receiver.OnFailure != "" || recorded == nil || recorded.OnFailure == "" {
		return receiver
	}
	following := *receiver
	following.OnFailure = recorded.OnFailure
	return &following
}
