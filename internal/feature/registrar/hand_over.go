package registrar

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/internal/text/escape"
)

// HandOver is one change by an operator. Its tables work in a transaction. Every change can be repeated, which moves the
// rows that open transactions have written in the meantime.
type HandOver struct {
	DB      sqldb.Tables
	Records *owners.Records
	Moved   int // rows that had been parked

	twins int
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
	fact, parked := current.Fact, h.Records.ParkedName(name, to)
	fact.Service = to
	if own := h.Records.Receiver(parked); own != nil && own.Parked {
		fact.Value = owners.Encode(unparked(own))
	}
	if err := owners.Write(ctx, h.DB, append(h.forget(parked), fact.Set(h.DB))...); err != nil {
		return err
	}
	return h.unpark(ctx, parked, name, "")
}

// NewName gives a service's parked rows to the receiver that replaces the one with the taken name. If that isn't deployed
// yet, it is recorded, so that later events wait in line behind those rows.
//
// The service's tasks for a taken queue stay parked, because a program that isn't redeployed yet still means its own
// queue. To end that, and to give them to the owner, newName has to be the same name.
func (h *HandOver) NewName(ctx context.Context, name, service, newName string) error {
	if _, err := h.owner(name); err != nil {
		return err
	}
	parked, isQueue := h.Records.ParkedName(name, service), stored.AsynqQueue(name) != ""
	switch {
	case !slices.Contains(h.Records.Services(), service):
		return h.unknown(service)
	case isQueue && newName == name:
		if err := owners.Write(ctx, h.DB, h.forget(parked)...); err != nil {
			return err
		}
		return h.unpark(ctx, parked, name, "")
	case h.Records.IsOthers(newName, service):
		return input.Errorf("%q belongs to the service %s: choose another name", stored.ShownName(newName), h.Records.Receiver(newName).Service)
	case isQueue && h.Records.Receiver(newName) != nil:
		return h.unpark(ctx, parked, newName, newName) // a task's event is named after its queue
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
			err = h.unpark(ctx, typo.Name, newName, "")
		}
	}
	if err == nil {
		err = h.unpark(ctx, parked, newName, "")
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
		for _, fact := range h.Records.RetentionsOf(to) { // its processes record them again, under the first name
			changes = append(changes, fact.Update(h.DB, owners.Encode(owners.Retention{})))
		}
	}
	var moves [][2]string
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
				moves = append(moves, [2]string{former, own})
			case !isPerService && !receiver.Parked && former != parked:
				changes = append(changes, h.forget(former)...)
				moves = append(moves, [2]string{stored.PlaceholderReceiver(former), stored.PlaceholderReceiver(parked)})
			}
		}
	}
	err := owners.Write(ctx, h.DB, changes...)
	for _, move := range moves {
		if err == nil {
			err = h.move(ctx, move[0], move[1], "")
		}
	}
	if err != nil {
		return err
	}
	return h.CatchUp(ctx, from, to)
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

func (h *HandOver) unpark(ctx context.Context, parked, to, event string) error {
	return h.move(ctx, stored.PlaceholderReceiver(parked), stored.PlaceholderReceiver(to), event)
}

// move gives pending rows to another receiver. Unless event is empty, their events get that name.
func (h *HandOver) move(ctx context.Context, from, to, event string) error {
	type row struct {
		id     int64
		isTwin bool // a row from SQL goes to both services, but has to run once under one name
	}
	sql, receiver := feature.SQL(h.DB), ""
	if name, isPlaceholder := stored.Subscriber(to); isPlaceholder {
		receiver = name
	}
	for {
		rows, err := sqldb.Find(ctx, h.DB, "find the waiting work", func(r scan.Row, w *row) error { return r.Scan(&w.id, &w.isTwin) },
			sql.waiting, named.Args{"from": from, "to": to, "receiver": receiver, "limit": rowsAtOnce})
		var ids, twins []int64
		for _, w := range rows {
			if w.isTwin {
				twins = append(twins, w.id)
			} else {
				ids = append(ids, w.id)
			}
		}
		if err == nil && twins != nil {
			err = h.DB.Write(ctx, sqldb.Exec(sql.drop, named.Args{"ids": twins}))
		}
		if err == nil && event != "" {
			err = writeEach(ctx, h.DB, sql.renameEvents, event, ids)
		}
		if err == nil {
			err = writeEach(ctx, h.DB, sql.move, to, ids)
		}
		if err != nil {
			return fmt.Errorf("move the waiting work to %s: %w", to, err)
		}
		if h.Moved, h.twins = h.Moved+len(ids), h.twins+len(twins); len(rows) < rowsAtOnce {
			return nil
		}
	}
}
