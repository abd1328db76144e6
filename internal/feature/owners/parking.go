package owners

import (
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
)

// ParkedName returns where a service's work for a receiver waits while the name belongs to another service.
func (r *Records) ParkedName(name, service string) string {
	return stored.OfService(name, r.First(service))
}

// Parks reports whether a service's work for a receiver has to be kept from its owner. Any service may enqueue to an Asynq
// queue, unless it serves a queue of that name itself.
func (r *Records) Parks(name, service string) bool {
	if service == "" || !r.IsOthers(name, service) {
		return false
	}
	if stored.AsynqQueue(name) == "" {
		return true
	}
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
