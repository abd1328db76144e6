// Package quarantine finds the receiver or task type that crashes every worker, and holds it so that other work goes on.
//
// Lost runs don't show the culprit, because its neighbors lose theirs too. So workers experiment:
//
//   - A kind of work is proven once one of its runs has returned or lasted 5 seconds, in any worker of this build.
//   - After a worker of this build has died, the others start unproven kinds one run at a time. They note each such trial
//     in their heartbeat first, so the row of a dead worker shows what it was trying.
//   - After a fatal trial, nothing else starts during that kind's next trials.
//   - Once the trials of three different deliveries have been fatal, the kind is held for 15 minutes. Fewer could be bad
//     payloads, which fail by themselves.
//
// evidence.go reads the heartbeats, trials.go decides what may start in this process, and hold.go writes and ends the
// holds. No relay is involved, because relays often die with their workers. The tests are in internal/test/crashes.
package quarantine

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/background"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/storage/owner"
	"github.com/waybill-go/waybill/internal/text/quiet"
	"github.com/waybill-go/waybill/store"
)

const (
	trialFor    = 5 * time.Second
	fatalTrials = 3
	holdFor     = 15 * time.Minute // Kubernetes resets its restart delay after 10 minutes without a crash
	carefulFor  = 20 * time.Minute // after a death
	// retrialAfter lets other deliveries go first after a fatal trial, because repeating it costs a worker and adds no evidence.
	retrialAfter = time.Minute
	turnDelay    = time.Second     // of a delivery that may not start yet
	callTimeout  = 2 * time.Second // for the database
	// maxKinds limits the size of heartbeats, since a program can put ids into its task types. Further kinds get no trials.
	maxKinds = 200
)

// Guard applies the quarantine in one worker.
type Guard struct {
	store    store.Store
	worker   string
	log      *slog.Logger
	warnings *slog.Logger // logs each message only once in a while
	build    string
	row      heartbeat.Row
	trials   *trials
	reader   reader
}

// Join returns the guard of a worker. Call leave when that worker has stopped.
func Join(st store.Store, worker string, log *slog.Logger) (g *Guard, leave func()) {
	// The workers of one process die together, so they must not try different kinds at the same time.
	shared, leaveStore := owner.Join(st, func() *trials { return &trials{proven: map[store.WorkKind]bool{}} })
	g = &Guard{
		store: st, worker: worker, log: log, warnings: quiet.Logger(log), trials: shared,
		build:  executableSum() + "-" + heartbeat.BuildDigest(st.Info().Registry),
		reader: reader{lock: make(chan struct{}, 1)},
	}
	return g, func() { leaveStore() }
}

// Start has to be called before Admit. In the background, it ends the holds that other builds have left in the lanes.
func (g *Guard) Start(ctx context.Context, row heartbeat.Row, lanes []string) (stop func()) {
	g.row = row
	return background.Start(ctx, func(ctx context.Context) { g.endOldHolds(ctx, lanes) })
}

// Report returns the guard's part of the heartbeat.
func (g *Guard) Report() *store.Trials { return g.trials.report(g.build) }

// Admit returns a delay if a taken delivery has to be released. Otherwise, call end after its run, and say whether its
// receiver has really run. A trial must not share its run with other deliveries, whose crash would count as its own.
func (g *Guard) Admit(ctx context.Context, d *waybill.Delivery) (end func(ran bool), isTrial bool, delay time.Duration) {
	kind := g.kindOf(d)
	var r *run
	if g.trials.isOpen(kind) {
		r, delay = g.admitUnproven(ctx, kind, d)
	} else {
		r = g.trials.begin(kind, ordinary)
	}
	if r == nil {
		return nil, false, max(delay, turnDelay)
	}
	var once sync.Once
	finish := func(ran bool) {
		once.Do(func() {
			if g.trials.end(r, ran) {
				g.row.WriteSoon()
			}
		})
	}
	survived := time.AfterFunc(trialFor, func() { finish(true) })
	return func(ran bool) {
		survived.Stop()
		finish(ran)
	}, r.mode != ordinary, 0
}

// admitUnproven returns nil if the delivery may not start.
func (g *Guard) admitUnproven(ctx context.Context, kind store.WorkKind, d *waybill.Delivery) (r *run, delay time.Duration) {
	found, err := g.evidence(ctx)
	if err != nil {
		g.warnings.Warn("cannot read the heartbeats, so deliveries start without the quarantine", "error", err)
		return g.trials.begin(kind, ordinary), 0
	}
	c := found.caseOf(g.build, kind)
	switch {
	case c.proven || (!c.recentDeath && len(c.fatal) == 0):
		return g.trials.begin(kind, ordinary), 0
	case c.holdLeft > 0 && g.hold(ctx, found, kind, c), c.triedByPeer:
		return nil, 0
	case found.now.Sub(c.fatal[d.ID]) < retrialAfter:
		return nil, retrialAfter / 4
	case len(c.fatal) == 0:
		r = g.trials.begin(kind, trial)
	default:
		if r = g.trials.begin(kind, soleTrial); r != nil {
			g.trials.awaitYoungRuns(ctx, min(trialFor, d.Lease/4))
		}
	}
	if r != nil {
		g.trials.note(r, d.ID)
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		g.row.Write(ctx) // if it fails, a crash just isn't counted
	}
	return r, 0
}

// kindOf returns the zero value for an Asynq task with a key, because no pause could hold just its type.
func (g *Guard) kindOf(d *waybill.Delivery) store.WorkKind {
	receiver := g.store.Info().Registry.Receiver(d.Receiver)
	if stored.AsynqQueue(d.Receiver) == "" {
		return store.WorkKind{Receiver: cmp.Or(receiver.RenamedTo(), d.Receiver)}
	}
	if receiver.Flow != nil {
		var task struct{ Type string }
		if json.Unmarshal([]byte(d.Event.Headers[stored.AsynqHeader]), &task) != nil || task.Type != d.Target {
			return store.WorkKind{}
		}
	}
	return store.WorkKind{Receiver: d.Receiver, TaskType: d.Target}
}
