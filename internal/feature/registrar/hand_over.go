package registrar

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/text/escape"
)

// HandOver is one change by an operator. Its tables work in a transaction. Every change can be repeated, which moves the
// rows that open transactions have written in the meantime.
type HandOver struct {
	DB      sqldb.Tables
	Records *owners.Records
	Moved   int // rows that had been parked

	twins int
	moves []move
}

// Schedule gives a schedule's name to a service.
func (h *HandOver) Schedule(ctx context.Context, name, to string) error {
	fact, isOwned := h.Records.Fact(owners.ScheduleKind, name)
	if !isOwned {
		return input.NotFoundf("no service has run a schedule named %q: correct its name", name)
	}
	fact.Service = to
	return owners.Write(ctx, h.DB, fact.Set(h.DB))
}

// Receiver gives a receiver's name to a service, together with its rows.
func (h *HandOver) Receiver(ctx context.Context, name, to string) error {
	current, err := h.owner(name)
	if err != nil {
		return err
	}
	fact, declaration, parked := current.Fact, current.Declaration, h.Records.ParkedName(name, to)
	changes := h.forget(parked)
	if own := h.Records.Receiver(parked); own != nil && own.Parked {
		declaration = unparked(own)
		if err := subscription.Begin(ctx, h.DB, name, declaration); err != nil {
			return err
		}
	}
	switch former := h.Records.ParkedName(name, fact.Service); {
	case h.Records.Same(fact.Service, to):
	case stored.AsynqQueue(name) != "":
		// The tasks move too. So neither service may take them for another's, as it would after a first start.
		changes = append(changes, declared.Fact{Kind: fact.Kind, Name: former, Service: fact.Service, Value: "{}"}.Add(h.DB))
		declaration.Added = time.Time{}
	default:
		changes = append(changes, declared.Fact{Kind: owners.MovedKind, Name: former, Service: fact.Service}.Add(h.DB))
	}
	fact.Service, fact.Value = to, owners.Encode(declaration)
	if err := owners.Write(ctx, h.DB, append(changes, fact.Set(h.DB))...); err != nil {
		return err
	}
	return h.move(ctx, unpark(parked, name))
}

// NewName gives a service's parked rows to the receiver that replaces the one with the taken name. If that isn't deployed
// yet, it is recorded, so that later events wait in line behind those rows.
//
// If newName is the same name, the rows go to its owner instead, except for events that the owner has already got.
func (h *HandOver) NewName(ctx context.Context, name, service, newName string) error {
	current, err := h.owner(name)
	if err != nil {
		return err
	}
	parked, isQueue := h.Records.ParkedName(name, service), stored.AsynqQueue(name) != ""
	switch target := h.Records.Receiver(newName); {
	case newName == name: // a service that only fires or enqueues has no records
		if err := owners.Write(ctx, h.DB, h.forget(parked)...); err != nil {
			return err
		}
		if !isQueue {
			return h.move(ctx, unpark(parked, name))
		}
		return h.move(ctx, unparkTasks(parked, current))
	case !slices.Contains(h.Records.Services(), service):
		return h.unknown(service)
	case h.Records.IsOthers(newName, service):
		return input.Errorf("%q belongs to the service %s: choose another name", stored.ShownName(newName), target.Service)
	case isQueue && target != nil:
		return h.move(ctx, unparkTasks(parked, target))
	case isQueue:
		return input.Errorf("the service %s doesn't serve %q: correct the names, or deploy the new one first", service, stored.ShownName(newName))
	}
	return h.replace(ctx, name, service, newName)
}

// replace is NewName for a receiver. It also corrects an earlier hand-over to a name that nobody has deployed.
func (h *HandOver) replace(ctx context.Context, name, service, newName string) error {
	var sources []*owners.Receiver
	var changes []sqldb.Statement
	for _, r := range h.Records.Receivers {
		if r.Reserved && r.Replaces == name && r.Name != newName && h.Records.Same(r.Service, service) {
			sources, changes = append(sources, r), append(changes, r.Update(h.DB, owners.Encode(owners.Declaration{})))
		}
	}
	parked := h.Records.ParkedName(name, service)
	if own := h.Records.Receiver(parked); own != nil && own.Parked {
		sources = append(sources, own)
	}
	target, declaration := h.Records.Receiver(newName), owners.Declaration{}
	switch {
	case target != nil && target.Lane != "":
		declaration = target.Declaration
	case len(sources) == 0:
		return input.Errorf("the service %s doesn't run %q: correct the names, or deploy the new one first", service, newName)
	default:
		probe := waybill.NewRegistry(service)
		probe.Add(waybill.Receiver{Key: newName, Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		if err := probe.Err(); err != nil {
			return input.Errorf("%v", err)
		}
		declaration = unparked(sources[0])
		declaration.Reserved = true
	}
	isKnownReplacement := declaration.Reserved || declaration.Replaces == name
	declaration.Replaces = name
	fact := declared.Fact{Kind: owners.ReceiverKind, Name: newName, Service: service, Value: owners.Encode(declaration)}
	err := owners.Write(ctx, h.DB, slices.Concat(changes, h.forget(parked), []sqldb.Statement{fact.Set(h.DB)})...)
	for _, typo := range sources {
		if err == nil && typo.Reserved {
			err = h.move(ctx, unpark(typo.Name, newName))
		}
	}
	if err == nil {
		err = h.move(ctx, unpark(parked, newName))
	}
	if err == nil && h.Moved == 0 && h.twins > 0 && !isKnownReplacement {
		return input.Errorf("%s has already got all the waiting events itself: name the receiver that replaces %s, "+
			"or discard them with `bridge unsubscribe %s`", newName, name, escape.Shell(parked))
	}
	return err
}

func (h *HandOver) unknown(service string) error {
	return input.NotFoundf("no service named %q has recorded anything: use one of %s", service, strings.Join(h.Records.Services(), ", "))
}

// unparked returns the declaration of a parked record for a name that the service can run.
func unparked(own *owners.Receiver) owners.Declaration {
	declaration := own.Declaration
	declaration.Parked, declaration.Adopting = false, false
	return declaration
}

// Service makes two names one service. running are the receivers that running processes declare.
func (h *HandOver) Service(ctx context.Context, from, to string, running []string) error {
	if !slices.Contains(h.Records.Services(), from) {
		return h.unknown(from)
	}
	first, names := h.Records.First(from), slices.Concat(h.Records.NamesOf(from), h.Records.NamesOf(to))
	var changes []sqldb.Statement
	if !h.Records.Same(from, to) {
		own := h.Records.First(to)
		changes = append(changes, declared.Fact{Kind: owners.RenamedKind, Name: own, Service: own, Value: first}.Set(h.DB))
	}
	var moves []move
	for _, receiver := range h.Records.Receivers {
		isOwn, name := slices.Contains(names, receiver.Service), receiver.Name
		parked, own := name, name
		if !isOwn {
			parked, own = stored.OfService(name, first), stored.OfService(name, to)
		}
		for _, service := range slices.Compact(slices.Sorted(slices.Values(names))) {
			former := stored.OfService(name, service)
			isPerService := receiver.IsPerService()
			switch {
			case isPerService && former != own && (isOwn || !slices.Contains(running, former)):
				moves = append(moves, move{from: former, to: own})
			case !isPerService && !receiver.Parked && former != parked:
				changes = append(changes, h.forget(former)...)
				moves = append(moves, unpark(former, parked))
				if waiting := h.Records.Receiver(former); isOwn && waiting != nil && waiting.Parked {
					if err := subscription.Begin(ctx, h.DB, name, waiting.Declaration); err != nil {
						return err
					}
				}
			}
		}
	}
	err := owners.Write(ctx, h.DB, changes...)
	for _, move := range moves {
		if err == nil {
			err = h.move(ctx, move)
		}
	}
	return err
}

// Separate undoes Service. The names that each has recorded stay with it.
func (h *HandOver) Separate(ctx context.Context, from, to string) error {
	fact, _ := h.Records.Fact(owners.RenamedKind, to)
	if fact.Value == "" || !h.Records.Same(from, to) {
		return input.NotFoundf("%s isn't a new name of %s: give the names as you did for the hand-over", to, from)
	}
	return owners.Write(ctx, h.DB, fact.Update(h.DB, ""))
}

func (h *HandOver) owner(name string) (*owners.Receiver, error) {
	switch current := h.Records.Receiver(name); {
	case current != nil && current.IsPerService():
		return nil, input.Errorf("every service runs its own %s, so it can't be handed over", name)
	case current == nil || current.Parked:
		return nil, input.NotFoundf("no service has run %q: correct its name", stored.ShownName(name))
	default:
		return current, nil
	}
}

// forget makes Fire stop parking rows under a name. A process that still needs the record writes it again.
func (h *HandOver) forget(parked string) []sqldb.Statement {
	if own := h.Records.Receiver(parked); own != nil && own.Parked {
		return []sqldb.Statement{own.Update(h.DB, owners.Encode(owners.Declaration{}))}
	}
	return nil
}
