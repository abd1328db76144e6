package worker

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill"
)

// A run cannot be interrupted, and any receiver can begin to hang. So two rules leave slots free:
//
//   - Spare slots are only for lanes and receivers without a run.
//   - A receiver beside others gets half of the slots that they leave, unless its runs are short.
const (
	// slotsPerSpare limits the spare slots, so that many idle lanes cost a busy one little.
	slotsPerSpare = 8
	// longRun is the longest run that is short.
	longRun   = 5 * time.Second
	recentRun = time.Minute
)

// shares count which lanes and receivers hold the slots of a worker.
type shares struct {
	size       int
	laneSpares int // the most slots that stay free for idle lanes
	started    int // runs so far
	lanes      []*lane
	direct     *lane // of the program's calls of Deliver; it has no receivers, and so no rules
	receivers  map[string]*receiverShare
}

// lane has the slots of one queue, and the tickets that wait for one.
type lane struct {
	name            string
	receivers       []*receiverShare
	taking, running int       // slots
	fetched, taken  []*ticket // wait before and after the take, oldest first
}

func (l *lane) held() int { return l.taking + l.running }

// receiverShare has the runs of a receiver.
type receiverShare struct {
	runs     []*ticket // that have not returned, oldest first
	moved    time.Time // when a run began or ended last
	wasShort bool      // the last run

	lane      *lane
	started   int  // runs so far
	hadOthers bool // other receivers started runs during its last one
}

func newShares(config Config, registry *waybill.Registry) shares {
	s := shares{size: config.capacity(), direct: &lane{}, receivers: map[string]*receiverShare{}}
	s.lanes = []*lane{s.direct}
	if config.Backend == nil {
		return s // the program chooses what runs side by side
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(config.Lanes))) {
		l := &lane{name: name}
		for _, receiver := range registry.Receivers(name) {
			if key := receiver.RenamedTo(); key != "" {
				s.receivers[receiver.Key] = s.receivers[key]
				continue
			}
			s.receivers[receiver.Key] = &receiverShare{lane: l}
			l.receivers = append(l.receivers, s.receivers[receiver.Key])
		}
		if len(l.receivers) > 0 {
			s.lanes = append(s.lanes, l)
		}
	}
	lanes, spares := len(s.lanes)-1, (s.size+slotsPerSpare-1)/slotsPerSpare
	if slices.ContainsFunc(s.lanes, func(l *lane) bool { return len(l.receivers) > 1 }) {
		spares = max(1, spares-1) // one is for the idle receivers of busy lanes
	}
	s.laneSpares = max(0, min(spares, lanes-1, s.size-1))
	return s
}

func (s *shares) lane(name string) *lane {
	for _, l := range s.lanes {
		if l.name == name {
			return l
		}
	}
	return s.direct
}

// perLane returns the most slots that a lane can have. Its queue fetches no more messages.
func (s *shares) perLane() int { return s.size - s.laneSpares }

// usage is the sum of all lanes.
type usage struct {
	free, running              int
	laneSpares, receiverSpares int // among the free slots
}

func (s *shares) usage() usage {
	u := usage{free: s.size}
	for _, l := range s.lanes {
		u.free, u.running = u.free-l.held(), u.running+l.running
		switch {
		case l == s.direct:
		case l.held() == 0:
			u.laneSpares = min(u.laneSpares+1, s.laneSpares)
		case len(l.receivers) > 1 && slices.ContainsFunc(l.receivers, s.getsSpare):
			u.receiverSpares = 1
		}
	}
	return u
}

// getsSpare reports whether a slot stays free for a receiver. In a small worker that costs much, so
// it needs a recent run there.
func (s *shares) getsSpare(r *receiverShare) bool {
	return r.idle() && (s.size >= slotsPerSpare || time.Since(r.moved) < recentRun)
}

// room returns how many more runs a receiver may start.
func (s *shares) room(r *receiverShare, u usage) int {
	switch {
	case r.lane.held() == 0:
		return u.free
	case r.idle():
		return u.free - u.laneSpares
	}
	room := u.free - u.laneSpares - u.receiverSpares
	if s.getsHalf(r) {
		others := u.running - len(r.runs)
		return min(room, (s.size-others)/2-len(r.runs))
	}
	return room
}

// mayTake reports whether a lane gets a slot for a message. Only the take shows its receiver.
// While a delivery waits, the lane takes no further ones for a spare slot.
func (s *shares) mayTake(l *lane, u usage) bool {
	if l == s.direct {
		return u.free > 0
	}
	return slices.ContainsFunc(l.receivers, func(r *receiverShare) bool {
		return s.room(r, u) > 0 && (len(l.taken) == 0 || u.free > u.laneSpares+u.receiverSpares)
	})
}

// mayRun reports whether a delivery gets a slot. It goes before the later takes of its lane.
func (s *shares) mayRun(t *ticket, u usage) bool {
	u.free += t.lane.taking
	room := s.room(t.receiver, u)
	if t.lane.running == 0 {
		room = u.free
	}
	return room > 0
}

func (s *shares) getsHalf(r *receiverShare) bool {
	return (r.hadOthers || !r.idle() && s.othersStartedSince(r.runs[0])) && !r.short()
}

func (s *shares) othersStartedSince(t *ticket) bool {
	return s.started-t.receiver.started > t.othersStarted
}

func (s *shares) start(t *ticket) {
	t.began, t.othersStarted = time.Now(), s.started-t.receiver.started
	s.started++
	t.receiver.started++
	t.lane.running++
	t.receiver.add(t)
}

func (s *shares) end(t *ticket) {
	t.lane.running--
	t.receiver.remove(t)
	t.receiver.hadOthers = s.othersStartedSince(t)
}

func (s *receiverShare) idle() bool    { return len(s.runs) == 0 }
func (s *receiverShare) add(t *ticket) { s.runs, s.moved = append(s.runs, t), t.began }
func (s *receiverShare) short() bool   { return s.wasShort && s.longest() <= longRun }

func (s *receiverShare) remove(t *ticket) {
	s.runs, s.moved, s.wasShort = without(s.runs, t), time.Now(), time.Since(t.began) <= longRun
}

// longest returns the age of the oldest run.
func (s *receiverShare) longest() time.Duration {
	if s.idle() {
		return 0
	}
	return time.Since(s.runs[0].began)
}
