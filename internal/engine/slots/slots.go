// Package slots decides which message gets one of a worker's slots, and how many messages each lane fetches. It starts no
// goroutine and never waits, so a test can play thousands of situations against it in seconds.
//
// Two facts shape all of its rules. A run can't be interrupted, and any run can hang. And a message doesn't say which
// receiver or key it is for, so we only find out once we have taken its row.
//
// Who gets a slot (ticket.go and room.go; package share has the numbers that relays and the planner need too):
//
//  1. A free slot goes to the lane that is using the fewest, among those whose work is waiting. A key whose newest run
//     has lasted a second only counts as one slot, and the first two such keys don't count at all.
//  2. A busy lane leaves one slot free while another lane has nothing running.
//  3. A busy receiver leaves one slot free while another receiver has nothing running. Unless it has keys, it holds at
//     most all slots but two if the worker has three or more receivers. With fewer than 8 slots, it only leaves one, and
//     only for a receiver that has run in the last minute.
//  4. A busy key leaves one slot free for other keys, and holds at most all of its lane's slots but two if there are 5
//     or more. That is one slot less if any lane has several receivers. Busy receivers without keys in other lanes leave
//     a slot for those keys too, so a backlog with ever new keys can get more than its part.
//  5. A delivery that has to run alone gets all slots, and nothing else starts while it waits for them.
//
// How much a lane fetches (fetch.go):
//
//  6. A lane only fetches as many messages as it could start whoever they are for, because a message that waits here is
//     out of reach for other workers. So it stops fetching when one of its receivers or keys has all that it may have,
//     and while the worker has lost its database.
//  7. After 8 runs of under 250 ms, a lane fetches twice as many, so that its slots aren't idle during a fetch. That
//     lasts until no such run has ended for 250 ms, whatever longer runs it has in between.
//  8. If the room for a fetched message is gone, and its lane starts nothing for 250 ms, the message is handed back.
//  9. An adapter that doesn't ask how much to fetch has a message waiting for every slot. Its lane still follows rule 1.
//
// When a lane is held up (watch.go):
//
//  10. The worker reads that lane's state every 400 ms. Work that has waited for 100 ms shows that no other worker has
//     room for it, and only then do the other lanes leave slots free for it, for 200 ms each.
//  11. If that work could use a spare slot, the lane fetches again although a receiver or key is full. A key has to have
//     stood still for 100 ms first. So has a receiver, or for a second if it has a backlog and its last run took under 5 s.
//  12. If the message then turns out to be for the full key, its row is delayed. A full receiver is paused instead, if
//     others of its lane have work. Both last for at most 5 seconds, and let the messages behind them through.
package slots

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
)

// Config describes a worker.
type Config struct {
	Size int
	// Queues has the receivers of each lane whose queue the worker reads, in a fixed order.
	Queues []Queue
	// Direct has those receivers whose keys need a share, although the program hands their messages to the worker itself.
	Direct []Receiver
	// Unlimited means that the program limits how many of those run at a time.
	Unlimited bool
	// ShortLeases means that a fetched message must not wait for long, because the leases of those behind it would end.
	ShortLeases bool
}

// Queue is a lane whose queue the worker reads.
type Queue struct {
	Lane      string
	Receivers []Receiver
}

// Receiver is what the rules need to know about a receiver.
type Receiver struct {
	Names   []string // the current one and the former ones, which have one share together
	HasKeys bool     // several deliveries of a key can run at once, so its keys need shares
}

// World is all that the rules learn from outside the worker.
type World interface {
	Now() time.Time
	// After calls f once that time has passed.
	After(wait time.Duration, f func())
	// Read returns the state of each lane, in the same order. If it can't tell, it assumes that every receiver has work.
	Read(ctx context.Context, lanes []string) []Reading
}

// Slots are those of one worker. They are safe for concurrent use.
type Slots struct {
	world       World
	size        int
	unlimited   bool // direct may have more runs than size
	shortLeases bool
	queues      []*lane
	direct      *lane   // of the messages that the program hands to the worker itself
	lanes       []*lane // queues and direct
	receivers   map[string]*receiver
	used        clock.Signal

	mu      sync.Mutex
	now     time.Time     // when mu was locked
	alone   *Ticket       // holds all slots, or waits for them
	changed chan struct{} // nil unless a consumer waits for a change

	isCutOff bool // from the database
}

// New returns slots that are all free.
func New(config Config, world World) *Slots {
	s := &Slots{
		world: world, size: config.Size, unlimited: config.Unlimited, shortLeases: config.ShortLeases,
		receivers: map[string]*receiver{}, used: clock.NewSignal(),
	}
	for _, queue := range config.Queues {
		s.queues = append(s.queues, s.newLane(queue.Lane, queue.Receivers))
	}
	s.direct = s.newLane("", config.Direct)
	s.lanes = append(slices.Clone(s.queues), s.direct)
	return s
}

func (s *Slots) newLane(name string, receivers []Receiver) *lane {
	l := &lane{name: name}
	for _, declared := range receivers {
		r := &receiver{lane: l}
		if declared.HasKeys {
			r.keys = map[string]*party{}
		}
		for _, name := range declared.Names {
			s.receivers[name] = r
		}
		l.receivers = append(l.receivers, r)
	}
	return l
}

// lock also reads the clock, so that one decision sees one time.
func (s *Slots) lock() {
	s.mu.Lock()
	s.now = s.world.Now()
}

func (s *Slots) since(t time.Time) time.Duration { return s.now.Sub(t) }

func (s *Slots) lane(name string) *lane {
	for _, l := range s.queues {
		if l.name == name {
			return l
		}
	}
	return s.direct
}

// PerLane returns the most slots that a lane can have. Its queue fetches no more messages.
func (s *Slots) PerLane() int {
	if len(s.queues) > 1 {
		return max(s.size-1, 1)
	}
	return s.size
}

// Held returns how many slots are in use.
func (s *Slots) Held() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.size - s.free()
}

func (s *Slots) free() int {
	free := s.size
	for _, l := range s.lanes {
		free -= l.held()
	}
	return free
}

// lane has the slots of one queue, and the tickets that wait for one.
type lane struct {
	name            string
	receivers       []*receiver
	taking, running int       // slots
	fetched         []*Ticket // wait for a slot, oldest first

	hasGate   bool      // its consumer asks how much to fetch
	grantedAt time.Time // its last slot
	turnAt    time.Time // decides between lanes that hold as many slots; the longer its last run, the later
	quickOnes int       // messages in a row that have left within quickTime
	quickAt   time.Time // when the last of them left

	reading      *reading // the latest, or nil
	backlogTicks int      // for how many more ticks other lanes assume that its messages wait, and leave it its part
}

func (l *lane) held() int { return l.taking + l.running }

// receiver has the runs of a receiver.
type receiver struct {
	party
	lane *lane
	keys map[string]*party // those with a run; nil for a receiver without keys
}

func (r *receiver) hasBusyKeys() bool { return len(r.keys) > 0 }

// A party is a receiver or a key, with its runs.
type party struct {
	isKey          bool
	count          int
	began, ended   time.Time     // the last time of each
	took           time.Duration // the run that ended last
	passedAt       time.Time     // zero unless its lane fetches although it is full; a run that begins or ends resets it
	contestedUntil time.Time     // for a receiver: others are assumed to wait behind it
}

func (p *party) begin(now time.Time) {
	p.count++
	p.began = now
	p.passedAt = time.Time{}
}

func (p *party) end(began, now time.Time) {
	p.count--
	p.ended = now
	p.took = now.Sub(began)
	p.passedAt = time.Time{}
}
