package executor

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/store"
)

// peers is a copy of the process table. It is only read for a message that the worker cannot take, and before it
// fetches ahead.
type peers struct {
	mu     sync.Mutex
	all    []store.Process // nil if the database has not answered
	readAt time.Time
	ready  <-chan struct{} // closed when the latest read has ended, or has taken peersWait
}

const (
	peersKnownFor = 2 * time.Second
	peersWait     = 200 * time.Millisecond
)

// readPeers returns the rows of all relays and workers. Messages arrive in bursts, and the previous copy can be missing
// or hours old, so slots wait for a read that another one has begun. If that read is slow, they make do with the
// previous copy, because they have other deliveries to run.
func (e *Executor) readPeers() []store.Process {
	p := &e.peers
	p.mu.Lock()
	if ready := p.ready; time.Since(p.readAt) < peersKnownFor {
		p.mu.Unlock()
		<-ready
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.all
	}
	waiting, endWait := context.WithTimeout(e.stopping, peersWait)
	defer endWait()
	p.readAt, p.ready = time.Now(), waiting.Done()
	p.mu.Unlock()

	ctx, cancel := context.WithTimeout(e.stopping, peersKnownFor)
	defer cancel()
	all, _ := e.store.Processes(ctx) // takes report a database that fails
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = all
	return all
}

func (e *Executor) runningPeers(kind string) []store.Process {
	all := slices.Clone(e.readPeers())
	var now time.Time // by the database's clock
	for _, p := range all {
		now = clock.Latest(now, p.SeenAt)
	}
	return slices.DeleteFunc(all, func(p store.Process) bool { return p.Kind != kind || now.Sub(p.SeenAt) > heartbeat.Alive })
}

// undeclaredDelay returns the delay for a row whose receiver this worker lacks. A row can meet many such workers
// before it reaches a canary, so the delay is short while a running worker has the receiver.
func (e *Executor) undeclaredDelay(receiver string) time.Duration {
	for _, p := range e.runningPeers("worker") {
		servesLane := slices.ContainsFunc(p.Lanes, func(lane string) bool { return slices.Contains(e.config.Lanes, lane) })
		if servesLane && slices.Contains(p.Receivers, receiver) {
			return canaryDelay
		}
	}
	return unableDelay
}

// hasRelay reports whether a released row would be sent again soon, which isn't so if cron runs the lane's relay.
func (e *Executor) hasRelay(lane string) bool {
	return slices.ContainsFunc(e.runningPeers("relay"), func(p store.Process) bool { return slices.Contains(p.Lanes, lane) })
}

// reportOtherStore warns once of each relay that sends the messages of another store to this queue.
func (e *Executor) reportOtherStore(taken waybill.Taken) {
	if relay := taken.Message.ClaimedBy; e.isOfAnotherStore(taken) && e.reports.ForeignRelay(relay) {
		e.log.Warn("another store uses the same queue, so the deliveries of both are late: give each its own queue",
			"other_relay", relay)
		heartbeat.Soon(e.store)
	}
}

// isOfAnotherStore reports whether a refused message was sent for another database. The claims of a row only grow, so
// this store has never made the claim. But that is also true after a failover, a restore or a prune. So the claim
// must be new, and from a relay that the store does not list. If the row is missing, the claim must also be newer than
// this worker, because a relay may have stopped and its row may have been pruned while no worker ran.
func (e *Executor) isOfAnotherStore(taken waybill.Taken) bool {
	message := taken.Message
	neverMade := taken.Refusal == waybill.RefusedMissing ||
		(taken.Refusal != waybill.RefusedUnexplained && message.ClaimedAt.After(taken.Row.ClaimedAt))
	isRelay := message.ClaimedBy == stored.CleanText(message.ClaimedBy)
	if !neverMade || !isRelay || time.Since(message.ClaimedAt) > time.Minute {
		return false
	}
	all := e.readPeers()
	precedesClaim := func(p store.Process) bool { return p.ID == e.id && !p.StartedAt.After(message.ClaimedAt) }
	if taken.Refusal == waybill.RefusedMissing && !slices.ContainsFunc(all, precedesClaim) {
		return false
	}
	return len(all) > 0 && !slices.ContainsFunc(all, func(p store.Process) bool { return p.ID == message.ClaimedBy })
}
