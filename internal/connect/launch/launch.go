// Package launch checks, builds and runs the relays of a process. Package bridge, the commands and both
// outboxes describe their lanes in a Process, and then take these steps:
//
//  1. Check refuses to start a command. A library calls AwaitSetup, because it must not end its program.
//  2. NewRelays builds one relay for each lane.
//  3. Relays.Run runs them, together with the worker of the process.
package launch

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
)

// Process says what a process does for each lane.
type Process struct {
	Store  store.Store
	Logger *slog.Logger

	Relayed []string // the lanes with a relay in this process
	Worked  []string // the lanes with receivers that run in this process
	Queued  []string // the lanes of both lists that use Queue

	Queue  backend.TaskBackend // the task queue; nil if no lane uses it
	Inside backend.TaskBackend // gets the messages of the other lanes; it is never checked

	// Checked means that Check has run at the start, so that Relays.Run need not check the queue.
	Checked bool
}

// QueueOf returns where the messages of a lane go.
func (p Process) QueueOf(lane string) backend.TaskBackend {
	if slices.Contains(p.Queued, lane) {
		return p.Queue
	}
	return p.Inside
}

// Relays are the relays of a Process.
type Relays struct {
	process Process
	all     []*relay.Relay // in the order of Process.Relayed
}

// NewRelays does not connect. All relays get the settings, with their own Store, Backend, Lane and Logger.
func (p Process) NewRelays(settings relay.Config) (*Relays, error) {
	relays := &Relays{process: p}
	for _, lane := range p.Relayed {
		config := settings
		config.Store = p.Store
		config.Backend = p.QueueOf(lane)
		config.Lane = lane
		config.Logger = p.Logger
		r, err := relay.New(config)
		if err != nil {
			return nil, err
		}
		relays.all = append(relays.all, r)
	}
	return relays, nil
}

// Run runs the relays and the functions alongside them, until all have returned. The first error ends all.
// A queue that cannot be used only causes a warning, because relays wait for it.
func (rs *Relays) Run(ctx context.Context, beside ...func(context.Context) error) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, run := range beside {
		group.Go(func() error { return run(ctx) })
	}
	for _, r := range rs.all {
		group.Go(func() error { return r.Run(ctx) })
	}
	if !rs.process.Checked {
		rs.process.warnOfQueues(ctx)
	}
	return group.Wait()
}

// maxRounds ends Once even if each completion event starts another batch.
const maxRounds = 100

// Once moves at most limit due rows of each lane (0 is all), one lane after the other. It returns how
// many of them went to the task queue.
//
// Receivers that run in this process can finish a batch. Its completion event can belong to any lane, so Once then goes
// through the lanes again.
func (rs *Relays) Once(ctx context.Context, limit int) (enqueued int, err error) {
	ender := batches.NewEnder(rs.process.Store, cmp.Or(rs.process.Logger, slog.Default()))
	total := make([]int, len(rs.all))
	for round, again := 0, true; again && round < maxRounds && ctx.Err() == nil; round++ {
		again = false
		for i, r := range rs.all {
			if limit > 0 && total[i] >= limit {
				continue
			}
			moved, err := r.Once(ctx, max(0, limit-total[i]))
			total[i] += moved
			if slices.Contains(rs.process.Queued, rs.process.Relayed[i]) {
				enqueued += moved
			} else if moved > 0 {
				fired, _ := ender.EndDue(ctx) // each relay tries the same when it starts, and logs the error
				again = again || len(fired) > 0
			}
			if err != nil {
				return enqueued, err
			}
		}
	}
	return enqueued, nil
}
