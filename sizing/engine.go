package sizing

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/minheap"
	"github.com/waybill-go/waybill/internal/base/runtimes"
)

type state uint8

const (
	due     state = iota
	queued        // claimed; its message may be in the queue
	running       // a worker took it
	lost          // that worker was killed
	settled
)

// row is a delivery. Each claim has a new number, so old messages do not match.
type row struct {
	claim      uint32
	state      state
	hit        bool // by a fault
	enqueuedAt time.Duration
	takenAt    time.Duration
	expiresAt  time.Duration
}

// message names a row and a claim.
type message struct {
	row   int32
	claim uint32
}

func (m message) Before(other message) bool { return m.row < other.row }

// Kinds of events. Events at the same time happen in this order.
const (
	faultBegins = iota
	faultEnds
	leaseEnds // of the row of a killed worker
	relayPolls
	relaySends
	workerFree
)

type event struct {
	at       time.Duration
	sequence uint64 // order of events with the same time and kind
	kind     uint8
	who      int32  // index of the fault, row, relay or worker
	life     uint32 // the event is void if the relay or worker was killed since; of a row, its claim
}

func (e event) Before(other event) bool {
	return e.at < other.at ||
		(e.at == other.at && cmp.Or(cmp.Compare(e.kind, other.kind), cmp.Compare(e.sequence, other.sequence)) < 0)
}

// engine runs a Simulation. It has no goroutines and does not wait: it keeps the future events in a heap, and sets
// its clock to the next one. So hours take milliseconds, and a seed always gives the same result. A killed relay
// or worker leaves its events in the heap. They are ignored, because their life is no longer the current one.
type engine struct {
	Simulation
	result   Result
	now      time.Duration
	events   minheap.Of[event]
	sequence uint64

	rows  []row
	dueAt []time.Duration // of each row, in order
	next  int             // the first row that was never claimed
	later int             // the first row that is not due yet
	busy  int             // workers that run a row
	owed  int             // claimed rows that are not settled

	allowedAt time.Duration // when the rate limit allows the next claim
	notifyAt  time.Duration // the last time for which a relay was notified
	polls     int           // after notifications; MaxEvents leaves them out, because a row causes at most one

	queue   fifo[message]
	sent    fifo[sending]       // in their order, to find rows that expire and messages that are lost
	expired minheap.Of[message] // rows that may be claimed again, oldest first

	relays    []relay
	looked    []waybill.Row // the rows of the last look; their memory is reused
	workers   []worker
	idle      []int32
	runs      runtimes.Source
	slowdown  float64
	queueDown bool

	newest  row // the last row that was taken
	faultAt time.Duration
	moved   time.Duration // when a row was taken or settled last
	stale   int           // stale messages since then
	writes  int
	onClaim func(r *relay, id int32) // for tests
}

// moment converts a time of the simulation.
func moment(at time.Duration) time.Time { return time.Unix(1_000_000_000, 0).Add(at) }

func newEngine(s Simulation) *engine {
	e := &engine{
		Simulation: s, dueAt: s.dueTimes(), runs: runtimes.New(s.Seed, s.Run.Seconds(), s.CV), slowdown: 1,
		relays: make([]relay, s.Relays), workers: make([]worker, s.Workers),
	}
	e.rows = make([]row, len(e.dueAt))
	e.result.Rows = len(e.rows)
	for i := range e.relays {
		e.startRelay(i, s.Poll*time.Duration(i)/time.Duration(s.Relays))
	}
	for i := range e.workers {
		at := time.Duration(0)
		if s.CV == 0 { // otherwise runs of equal length would always end together
			at = s.Run * time.Duration(i) / time.Duration(s.Workers)
		}
		e.workers[i].row = none
		e.add(at, workerFree, i, 0)
	}
	for i, fault := range s.Faults {
		e.add(fault.At, faultBegins, i, 0)
		e.add(fault.At+fault.For, faultEnds, i, 0)
	}
	return e
}

func (e *engine) add(at time.Duration, kind uint8, who int, life uint32) {
	e.sequence++
	e.events.Push(event{at: at, sequence: e.sequence, kind: kind, who: int32(who), life: life})
}

func (e *engine) run() {
	e.result.End = EndSettled
	for n := 0; e.result.Settled < len(e.rows); n++ {
		next := e.events.Pop()
		if n-e.polls >= e.MaxEvents || next.at > longest {
			e.result.End = EndLimit
			break
		}
		e.now = next.at
		for e.later < len(e.rows) && e.dueAt[e.later] <= e.now {
			e.later++
		}
		e.result.LargestBacklog = max(e.result.LargestBacklog, e.later-e.result.Settled-e.busy)
		e.happen(next)
		if e.Watch != nil {
			e.Watch(Sample{
				At: e.now.Seconds(), Settled: e.result.Settled, Queued: len(e.queue), StaleMessages: e.result.StaleMessages,
			})
		}
		// For three leases workers have got only stale messages. By now all messages in the queue
		// are stale, so this will not change.
		if e.stale > 0 && e.busy == 0 && e.now-e.moved > 3*e.Lease {
			e.result.End = EndCollapsed
			break
		}
	}
	if len(e.rows) > 0 {
		e.result.Finish = e.now.Seconds()
		e.result.WritesPerRow = float64(e.writes) / float64(len(e.rows))
	}
	var waits []float64
	for i, row := range e.rows {
		if row.state == settled && (e.dueAt[i] > 0 || e.dueAt[len(e.rows)-1] == 0) {
			waits = append(waits, (row.takenAt - e.dueAt[i]).Seconds())
		}
	}
	slices.Sort(waits)
	e.result.UsualWait, e.result.LongWait = quantile(waits, 0.5), quantile(waits, 0.99)
}

func (e *engine) happen(next event) {
	switch next.kind {
	case faultBegins:
		e.beginFault(e.Faults[next.who])
	case faultEnds:
		e.endFault(e.Faults[next.who])
	case leaseEnds:
		e.expired.Push(message{next.who, next.life})
	case relayPolls, relaySends:
		switch r := &e.relays[next.who]; {
		case r.life != next.life: // it was killed
		case next.kind == relayPolls:
			e.poll(r)
		default:
			e.sendNext(r)
		}
	case workerFree:
		if e.workers[next.who].life == next.life {
			e.free(int(next.who))
		}
	}
}

// lookup returns a row like the store's Lookup.
func (e *engine) lookup(id int64) waybill.Row {
	r := e.rows[id]
	found := waybill.Row{
		Message: waybill.Message{DeliveryID: id, ClaimedAt: moment(r.enqueuedAt)},
		Status:  waybill.Queued, EnqueuedAt: moment(r.enqueuedAt),
	}
	if r.state != queued {
		found.Status, found.TakenAt = waybill.Running, moment(r.takenAt)
	}
	return found
}

// fifo is a first-in, first-out queue.
type fifo[T any] []T

func (q *fifo[T]) push(item T) { *q = append(*q, item) }

func (q *fifo[T]) pop() (item T) {
	item, *q = (*q)[0], (*q)[1:]
	return item
}

// Each use of random numbers has its own source, so that the uses do not affect each other.
const (
	forArrivals = runtimes.Stream - 1
	forFaults   = runtimes.Stream + 1
)

func random(seed, use uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, use)) }

// dueTimes returns the sorted due times of all rows.
func (s *Simulation) dueTimes() []time.Duration {
	if s.DueAt != nil {
		return slices.Sorted(slices.Values(s.DueAt))
	}
	times := make([]time.Duration, s.Rows)
	until := s.backlogEnds()
	if s.Steady {
		times = nil
	}
	random := random(s.Seed, forArrivals)
	next := func() float64 { return random.ExpFloat64() / s.Arrivals }
	for at := next(); (s.Steady && len(times) < s.Rows) || (!s.Steady && at < until); at += next() {
		times = append(times, seconds(at))
	}
	return times
}

// runTime returns how long a row's run takes now.
func (e *engine) runTime(row int32) time.Duration {
	if e.RunTimes == nil {
		return e.runs.Next(e.slowdown)
	}
	return seconds(e.RunTimes[row].Seconds() * e.slowdown)
}
