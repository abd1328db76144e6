package prune

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/store"
)

// Any program can lengthen its service's time, but a shorter one needs an operator, or all of the service's running relays
// and workers. One that leaves the setting out hasn't agreed: it may be production, and the other one a developer's laptop.
// Production can also be down at that moment, so the earlier time is recorded too, and the status reports it to a process
// that starts without the setting.

var errForeverNeedsProcess = errors.New("opening the store doesn't record forever, because that also stops every event's Delete")

// Lengthen records the store's Keep if that is longer than what its service has now. A store calls it when it opens, so that
// it also counts for a program that only fires events. It leaves forever to RecordForever.
func Lengthen(ctx context.Context, st store.Store) error {
	own, service := ownKeep(st), st.Info().Registry.Service()
	known, err := readFacts(ctx, st)
	switch {
	case err != nil || own <= known.timeOf(service):
		return err
	case own < stored.Forever:
		return declared.TableOf(st).Set(ctx, timeFact(keepKind, service, own))
	case known.isSettled[service]: // otherwise this is probably the service's first relay, which is about to record it
		return errForeverNeedsProcess
	}
	return nil
}

// RecordForever returns what a relay or worker has to write at its start, if its store keeps events forever.
func RecordForever(st store.Store, records *owners.Records) []sqldb.Statement {
	service := st.Info().Registry.Service()
	if ownKeep(st) < stored.Forever || TimeOf(records, service) >= stored.Forever || sqldb.Remembered[endsSoon](st.Tables()).Load() {
		return nil
	}
	return []sqldb.Statement{timeFact(keepKind, service, stored.Forever).Set(st.Tables())}
}

// NeverRecordForever is for a command that ends soon, whose worker mustn't change the time of its service.
func NeverRecordForever(st store.Store) { sqldb.Remembered[endsSoon](st.Tables()).Store(true) }

type endsSoon struct{ atomic.Bool }

// Inherit gives the new name of a service the time that the old one has declared, unless it has declared its own. A shorter
// time isn't passed on, because a renaming can be a mistake.
func Inherit(ctx context.Context, st store.Store, from, to string) error {
	known, err := readFacts(ctx, st)
	if keep := known.explicit[from]; err == nil && keep > max(known.all[to], store.DefaultKeep) {
		return declared.TableOf(st).Add(ctx, timeFact(keepKind, to, keep))
	}
	return err
}

// declareFunc records what the store's own service wants, and reports whether it has changed the facts.
type declareFunc func(context.Context, store.Store, facts) (bool, error)

// protect is for a relay that runs once. If that is all that a service ever runs, other services still have to learn of its
// time. This can only make events stay longer, and only until the service has a record.
func protect(ctx context.Context, st store.Store, known facts) (bool, error) {
	service, keep := st.Info().Registry.Service(), max(ownKeep(st), store.DefaultKeep)
	if service == "" || known.isSettled[service] || keep <= known.all[service] {
		return false, nil
	}
	return true, declared.TableOf(st).Set(ctx, timeFact(onceKind, service, keep))
}

// announce is for a relay that has just started. It never shortens a time, so that an operator can still stop a mistake.
func announce(ctx context.Context, st store.Store, known facts) (bool, error) {
	if ownKeep(st) < known.timeOf(st.Info().Registry.Service()) {
		return introduce(ctx, st, known)
	}
	return record(ctx, st, known)
}

// introduce records that the service has a relay which keeps running, so that the default applies until it has a time.
func introduce(ctx context.Context, st store.Store, known facts) (bool, error) {
	if service := st.Info().Registry.Service(); !known.isSettled[service] {
		return true, declared.TableOf(st).Add(ctx, serviceFact(service))
	}
	return false, nil
}

func serviceFact(service string) declared.Fact {
	return declared.Fact{Kind: serviceKind, Name: service, Service: service}
}

// record is for a relay that keeps running.
func record(ctx context.Context, st store.Store, known facts) (bool, error) {
	own, service := ownKeep(st), st.Info().Registry.Service()
	current := known.timeOf(service)
	switch {
	case own == 0 || own == known.explicit[service]:
		return introduce(ctx, st, known)
	case own > current:
		return true, declared.TableOf(st).Set(ctx, timeFact(keepKind, service, own))
	}
	switch isAllowed, err := known.allows(ctx, st); {
	case err != nil:
		return false, err
	case !isAllowed:
		return introduce(ctx, st, known)
	}
	changes := []sqldb.Statement{timeFact(keepKind, service, own).Set(st.Tables())}
	if earlier, isRecorded := known.earlier[service]; !isRecorded || current > cmp.Or(earlier, store.DefaultKeep) {
		if known.explicit[service] == 0 && current == store.DefaultKeep {
			current = 0
		}
		changes = append(changes, timeFact(earlierKind, service, current).Set(st.Tables()))
	}
	return true, owners.Write(ctx, st.Tables(), changes...)
}

// allows reports whether the store's Keep may replace its service's time. Even one that equals the default needs agreement,
// because it also applies to failures.
func (f facts) allows(ctx context.Context, st store.Store) (bool, error) {
	own, service := ownKeep(st), st.Info().Registry.Service()
	if own > f.timeOf(service) {
		return true, nil
	}
	read := st.Processes // after an outage of the database, the others need time to write their heartbeats
	if heartbeat.HasWorkedFor(st, heartbeat.Alive) {
		read = func(ctx context.Context) ([]store.Process, error) { return heartbeat.Running(ctx, st) }
	}
	running, err := read(ctx)
	return err == nil && allAskFor(ofService(running, service), own), err
}

// ofService returns the relays and workers of a service.
func ofService(all []store.Process, service string) []store.Process {
	return slices.DeleteFunc(slices.Clone(all), func(p store.Process) bool {
		return p.Queue == nil || p.Queue.Service != service || p.Queue.Inbox != nil
	})
}

// KeepOf returns the Keep that a process reports, or 0 if it has none or doesn't say.
func KeepOf(report store.QueueState) time.Duration {
	if report.Keep == nil {
		return 0
	}
	return time.Duration(*report.Keep * float64(time.Second)).Round(time.Microsecond)
}

// allAskFor reports whether each process sets that time or a shorter one.
func allAskFor(processes []store.Process, keep time.Duration) bool {
	return !slices.ContainsFunc(processes, func(p store.Process) bool { return KeepOf(*p.Queue) == 0 || KeepOf(*p.Queue) > keep })
}

// Change records a service's time for an operator. A negative one is forever, and with 0 the service goes back to having
// declared none.
func Change(ctx context.Context, st store.Store, service string, keep time.Duration) error {
	if keep < 0 || keep > stored.Forever {
		keep = stored.Forever
	}
	known, err := readFacts(ctx, st)
	if err == nil && (keep < known.all.request().Keep || service == "") { // otherwise a mistyped name deletes nothing
		err = CheckRecorded(ctx, st, service)
	}
	if err != nil {
		return err
	}
	running, err := heartbeat.Running(ctx, st)
	if err != nil {
		return err
	}
	running = ofService(running, service)
	if i := slices.IndexFunc(running, func(p store.Process) bool {
		own := KeepOf(*p.Queue)
		recordsIt := p.Kind == "relay" || p.Queue.DeputyFor != nil
		return recordsIt && own != keep && (own > cmp.Or(keep, store.DefaultKeep) || allAskFor(running, own))
	}); i >= 0 {
		return input.Errorf("a running %s of %s has a different --keep: restart it with the new time instead", running[i].Kind, service)
	}
	db := st.Tables()
	forget := func(kind declared.Kind) sqldb.Statement {
		return sqldb.Exec(feature.SQL(db).forget, named.Args{"kind": string(kind), "name": service})
	}
	if keep == 0 {
		return owners.Write(ctx, db, forget(earlierKind), forget(keepKind), forget(onceKind), serviceFact(service).Add(db))
	}
	return owners.Write(ctx, db, forget(earlierKind), timeFact(keepKind, service, keep).Set(db))
}

// CheckRecorded refuses a service that the store doesn't know, because its name may be mistyped.
func CheckRecorded(ctx context.Context, st store.Store, service string) error {
	known, err := readFacts(ctx, st)
	if _, isKnown := known.all[service]; !isKnown && err == nil {
		return input.Errorf("the service %q hasn't recorded a time: `bridge retention` lists those that have", service)
	}
	return err
}

// Time is what is recorded about one service.
type Time struct {
	Keep       time.Duration
	IsDeclared bool // otherwise its failures stay
	// WasShortened means that its processes have done that, and no operator has confirmed it. Earlier is 0 for the default.
	WasShortened bool
	Earlier      time.Duration
}

// Times returns the Time of each service.
func Times(ctx context.Context, st store.Store) (map[string]Time, error) {
	known, err := readFacts(ctx, st)
	times := map[string]Time{}
	for service, keep := range known.all {
		earlier, isRecorded := known.earlier[service]
		times[service] = Time{keep, known.explicit[service] != 0, isRecorded && keep < cmp.Or(earlier, store.DefaultKeep), earlier}
	}
	return times, err
}
