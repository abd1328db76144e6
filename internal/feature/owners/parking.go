package owners

import (
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
)

// ParkedName returns where a service's work for a receiver waits while the name belongs to another service.
func (r *Records) ParkedName(name, service string) string {
	return stored.OfService(name, r.First(service))
}

// MovedKind records that an operator has taken a receiver's name away from a service. The name is its ParkedName there.
const MovedKind declared.Kind = "moved"

// HasMoved reports whether a receiver belongs to another service because this one has handed it over.
func (r *Records) HasMoved(name, service string) bool {
	_, hasMoved := r.Fact(MovedKind, r.ParkedName(name, service))
	return hasMoved && r.IsOthers(name, service)
}

// Parks reports whether a service's work for a receiver has to be kept from its owner.
func (r *Records) Parks(name, service string) bool { return service != "" && r.IsOthers(name, service) }

// IsParked reports whether a service has tried to run a name that belongs to another.
func (r *Records) IsParked(name, service string) bool {
	own := r.Receiver(r.ParkedName(name, service))
	return own != nil && own.Parked
}

// Runs reports whether a program's relays and workers may run one of its receivers. All names of a renamed receiver
// have to be its own, because it plans their placeholders together.
func (r *Records) Runs(reg *waybill.Registry, receiver *waybill.Receiver) bool {
	if len(r.receivers) == 0 && receiver.RenamedTo() == "" {
		return true
	}
	service := reg.Service()
	isBarred := func(name string) bool {
		owner := r.Receiver(name)
		return owner != nil && (owner.Adopting || !r.Same(owner.Service, service))
	}
	switch plain := receiver.RenamedTo(); {
	case !stored.IsPerService(receiver.Event):
		return !slices.ContainsFunc(reg.Keys(receiver.Key), isBarred)
	case plain != "":
		return r.IsOthers(plain, service)
	}
	return !isBarred(receiver.Key)
}
