// Package deputy lets a worker do the part of a relay's work that needs the program's code, while a stock relay serves its
// lane. That part is the services with plug.Service.NeedsCode, such as planning placeholders and firing schedules.
//
// Most workers never have to, and they shouldn't pay for finding that out. So a worker only reads the process table when it
// starts, when the records change, and while its lane lacks a relay with the code. A stock relay that finds a worker which
// should be helping gives the records a new revision, which every worker already watches.
//
// The services are safe in any number of processes, so nothing depends on the workers agreeing. But a notification would
// make them all poll, so only the two oldest listen, and the others just poll slowly in case those two are gone.
//
// This file decides when a worker is a deputy, and work.go has what it does then.
package deputy

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill/internal/base/background"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/storage/owner"
	"github.com/waybill-go/waybill/store"
)

const (
	lookEvery = 5 * time.Second // at the process table
	lookouts  = 2
)

// Deputy belongs to one worker.
type Deputy struct {
	Store     store.Store
	Log       *slog.Logger
	ID        string   // of the worker
	Lanes     []string // of the worker
	Receivers []string // of those lanes

	work      atomic.Pointer[work] // nil while no lane needs it
	hasLooked bool
}

// ownRelays has the lanes with a relay in this process.
type ownRelays struct{ sync.Map }

// Relieve tells the store's workers that this process has a relay for a lane, until stop is called.
func Relieve(st store.Store, lane string) (stop func()) {
	own, leave := owner.Join(st, func() *ownRelays { return new(ownRelays) })
	own.Store(lane, true)
	return func() {
		own.Delete(lane)
		leave()
	}
}

// Start follows the relays of the worker's lanes until ctx ends or stop is called.
func (d *Deputy) Start(ctx context.Context) (stop func()) {
	return background.Start(ctx, func(ctx context.Context) {
		known, changed := owners.Of(d.Store.Tables()), clock.NewSignal()
		defer known.Watch(changed)()
		defer d.serve(ctx, nil)
		for isSettled, revision := false, int64(0); ctx.Err() == nil; changed.Wait(ctx, lookEvery) {
			if current := known.Records().Revision; !isSettled || current != revision {
				isSettled, revision = d.look(ctx), current
			}
		}
	})
}

// look starts or stops the work, and reports whether all lanes have a relay with the code.
func (d *Deputy) look(ctx context.Context) (isSettled bool) {
	reg := d.Store.Info().Registry
	own, _ := owner.Find[*ownRelays](d.Store)
	lanes := slices.DeleteFunc(slices.Clone(d.Lanes), func(lane string) bool {
		isHere := false
		if own != nil {
			_, isHere = own.Load(lane)
		}
		return isHere || reg.Lanes()[lane].External || len(reg.Receivers(lane)) == 0
	})
	if len(lanes) == 0 {
		d.serve(ctx, nil)
		return true
	}
	f, err := readFleet(ctx, d.Store)
	if err != nil { // the heartbeat reports a database that fails
		return false
	}
	isSettled, wanted := true, map[string]bool{}
	for _, lane := range lanes {
		hasRelay, isNeeded := f.relays(lane, d.Receivers)
		if w := d.work.Load(); !hasRelay && w != nil { // the stock relay is probably restarting
			_, isNeeded = w.isLookout[lane]
		}
		if isNeeded {
			wanted[lane] = f.olderDeputies(d.ID, lane) < lookouts
		}
		if !hasRelay && !d.hasLooked {
			// A stock relay may start after this worker has gone, and then has to find its subscriptions and schedules.
			feature.NewServices(plug.Relay{Store: d.Store, Lane: lane, Log: d.Log, Claim: clock.NewSignal(), IsDeputy: true}).Start(ctx)
		}
		isSettled = isSettled && hasRelay && !isNeeded
	}
	d.hasLooked = true
	d.serve(ctx, wanted)
	return isSettled
}

// serve takes the lanes to work for, each with whether to listen.
func (d *Deputy) serve(ctx context.Context, lanes map[string]bool) {
	last := d.work.Load()
	if (last == nil && len(lanes) == 0) || (last != nil && maps.Equal(last.isLookout, lanes)) {
		return
	}
	if last != nil {
		last.stop()
	}
	var next *work
	if len(lanes) > 0 {
		next = startWork(ctx, d.Store, d.Log, lanes)
	}
	d.work.Store(next)
	heartbeat.Soon(d.Store)
	if last == nil {
		d.Log.Info("a stock relay is running, so this worker computes keys and targets, and fires schedules",
			"lanes", slices.Sorted(maps.Keys(lanes)))
	} else if next == nil && ctx.Err() == nil {
		d.Log.Info("a relay with the program's code has taken over keys, targets and schedules")
	}
}

// Describe adds to the worker's row in the process table.
func (d *Deputy) Describe(state *store.QueueState) {
	if w := d.work.Load(); w != nil {
		state.DeputyFor = slices.Sorted(maps.Keys(w.isLookout))
		w.services[state.DeputyFor[0]].Describe(state)
	}
}

// Call is for a stock relay. Until ctx ends, it gets the attention of the workers that should be its deputies and aren't.
func Call(ctx context.Context, st store.Store, lanes []string) {
	for wait := lookEvery; clock.Sleep(ctx, wait); {
		wait = 2 * lookEvery
		if f, err := readFleet(ctx, st); err == nil && slices.ContainsFunc(lanes, f.lacksDeputy) {
			if owners.Write(ctx, st.Tables()) == nil { // the status reports work that nobody does
				wait = heartbeat.Alive // they have all noticed by then
			}
		}
	}
}

// fleet is the running relays and workers of one service.
type fleet []store.Process

func readFleet(ctx context.Context, st store.Store) (fleet, error) {
	all, err := st.Processes(ctx)
	var now time.Time // by the database's clock
	for _, p := range all {
		now = clock.Latest(now, p.SeenAt)
	}
	records, service := owners.Of(st.Tables()).Records(), st.Info().Registry.Service()
	return slices.DeleteFunc(slices.Clone(all), func(p store.Process) bool {
		return p.Queue == nil || now.Sub(p.SeenAt) > heartbeat.Alive || !records.Same(cmp.Or(p.Queue.StockFor, p.Queue.Service), service)
	}), err
}

// relays reports whether a lane has any relay, and whether it needs a worker with these receivers as a deputy. A relay with
// the code only makes that needless if it has them all, because it can be from an older release.
func (f fleet) relays(lane string, receivers []string) (hasRelay, needsDeputy bool) {
	for _, p := range f {
		if p.Kind != "relay" || !slices.Contains(p.Lanes, lane) {
			continue
		}
		if hasRelay = true; p.Queue.StockFor != "" {
			needsDeputy = true
		} else if !slices.ContainsFunc(receivers, func(key string) bool { return !slices.Contains(p.Receivers, key) }) {
			return true, false
		}
	}
	return hasRelay, needsDeputy
}

func (f fleet) lacksDeputy(lane string) bool {
	return slices.ContainsFunc(f, func(p store.Process) bool {
		_, isNeeded := f.relays(lane, slices.Collect(maps.Keys(p.Queue.Accepts)))
		canHelp := p.Kind == "worker" && slices.Contains(p.Lanes, lane) && p.Queue.Accepts != nil // release 0.15.0 can't
		return canHelp && isNeeded && !slices.Contains(p.Queue.DeputyFor, lane)
	})
}

// olderDeputies counts those of a lane that have the same receivers as the worker with that id, and started before it.
func (f fleet) olderDeputies(id, lane string) (older int) {
	at := slices.IndexFunc(f, func(p store.Process) bool { return p.ID == id })
	for _, p := range f {
		if at >= 0 && slices.Contains(p.Queue.DeputyFor, lane) && p.Digest == f[at].Digest &&
			cmp.Or(p.StartedAt.Compare(f[at].StartedAt), cmp.Compare(p.ID, id)) < 0 {
			older++
		}
	}
	return older
}
