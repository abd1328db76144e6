package registrar

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/removal"
)

// removing is what a process knows about one name in waybill.Registry.Removed.
type removing struct {
	// dueBefore is when this process first found the name recorded, or the last heartbeat that it has seen of a process that
	// declares it. Work from before then should have run. Later work has only piled up because of the deploy.
	dueBefore time.Time
	sweeps    int
	sweepAt   time.Time
}

// sweepWait is the time between two looks for work that a removed receiver has got since.
var sweepWait = waybill.Backoff{Base: compareEvery, Max: time.Hour}

// remove carries out the program's calls of Remove. Each lane of a process has a Registrar, and any of them may act.
func (c *comparison) remove() error {
	for _, name := range c.store.Info().Registry.Removed() {
		if c.removals[name] == nil {
			c.removals[name] = &removing{}
		}
		state, isRemoved := c.removals[name], c.records.IsRemoved(name)
		if c.mayRemoveName(name, state) {
			if err := removal.Begin(c.ctx, c.store, c.records, name, state.dueBefore); err != nil {
				return err
			}
			c.log.Info("receiver removed", "receiver", name)
			clock.Sleep(c.ctx, owners.FireNoticesAfter(c.db))
			isRemoved = true
		}
		if isRemoved && !c.records.IsOthers(name, c.service()) && !time.Now().Before(state.sweepAt) {
			if _, err := removal.Sweep(c.ctx, c.store, name); err != nil {
				return err
			}
			state.sweeps++
			state.sweepAt = time.Now().Add(sweepWait.Step(state.sweeps))
		}
	}
	return c.err
}

// mayRemoveName reports whether a name has never been removed, is this service's alone, and has no running process.
func (c *comparison) mayRemoveName(name string, state *removing) bool {
	recorded := c.records.Receiver(name)
	if _, _, hasActed := c.records.Removal(name); hasActed || recorded == nil || c.records.IsOthers(name, c.service()) {
		return false
	}
	names := removal.Names(c.records, name)
	isDeclared := func(name string) bool {
		return c.store.Info().Registry.Receiver(name) != nil || slices.ContainsFunc(c.records.Services(), func(service string) bool {
			parked := c.records.Receiver(stored.OfService(name, service))
			return parked != nil && parked.Parked
		})
	}
	if slices.ContainsFunc(names, isDeclared) || !c.knowsProcesses() {
		return false
	}
	if state.dueBefore.IsZero() {
		state.dueBefore = c.now
	}
	if seen := c.lastSeen(names...); !seen.IsZero() {
		state.dueBefore = clock.Latest(state.dueBefore, seen)
		return false
	}
	// A record that has just been written may be ahead of its process's heartbeat.
	return (c.isStandingIn || heartbeat.HasWorkedFor(c.store, heartbeat.Alive)) && c.now.Sub(recorded.Since) > heartbeat.Alive
}

// noteReturns records which of the process's receivers have come back after a removal.
func (c *comparison) noteReturns() error {
	for _, receiver := range c.receivers {
		last, _, wasRemoved := c.records.Removal(receiver.Key)
		var err error
		switch {
		case !wasRemoved || !last.Back.IsZero() || c.records.IsRemoved(receiver.Key) || c.records.IsOthers(receiver.Key, c.service()):
		case receiver.RenamedTo() != "" && c.records.GapName(receiver.RenamedTo()) != receiver.Key: // another name has the gap
			err = removal.CloseGap(c.ctx, c.db, c.records, receiver.Key)
		default:
			current := c.store.Info().Registry.Receiver(cmp.Or(receiver.RenamedTo(), receiver.Key))
			err = removal.NoteBack(c.ctx, c.store, c.records, receiver.Key, slices.Collect(maps.Keys(wish(current).Events)))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
