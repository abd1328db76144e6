// Package share has the rules that divide slots among receivers and keys, and the times that belong to them. Workers
// apply the rules to their slots, and claims to the slots of a lane and the concurrency of a receiver. The planner
// calls them too, so that its advice stays true when one changes.
//
// A run cannot be interrupted, and any run can hang. So a key with a run leaves one slot free for keys
// without one. It also never holds more than Most, so that this slot stays free when a second key hangs.
package share

import (
	"math"
	"sort"
	"time"
)

const (
	// LongRun is the length from which runs are long. Other work is not expected to wait for the end of one.
	LongRun = 5 * time.Second
	// BlockingRun is how long a receiver or a key may block the queue of its lane.
	BlockingRun = time.Second
	// SlowAfter is how long a receiver or a key without room stops the takes of its lane at least.
	SlowAfter = 100 * time.Millisecond
)

// DefaultSlots is the size of a worker, unless its program chooses another.
const DefaultSlots = 10

// SmallWorker is the number of slots below which a spare slot costs much.
const SmallWorker = 8

// Spare returns how many slots of a worker with that many receivers stay free while only one of them has work.
// A small worker uses its spare slot if the other receivers have been idle for long.
func Spare(slots, receivers int) int {
	most := 2
	if slots < SmallWorker {
		most = 1
	}
	return max(0, min(most, receivers-1, slots-1))
}

// SeveralReceivers is the number of receivers from which a worker keeps the most slots free. Plans assume it by default.
const SeveralReceivers = 3

// Runs returns how many runs one receiver can have at once, if the slots are divided into workers of a size. The last
// worker gets the rest, so that one more slot never means fewer runs.
func Runs(slots, size, receivers int) int {
	return slots - slots/size*Spare(size, receivers) - Spare(slots%size, receivers)
}

// SlotsFor returns the fewest slots that allow that many runs at once. runsOf must never fall as the slots grow.
func SlotsFor(runs int, runsOf func(slots int) int) int {
	return sort.Search(math.MaxInt32, func(slots int) bool { return runsOf(slots) >= runs })
}

// recentRun is for how long after a receiver's last run a small worker keeps a slot free for it.
const recentRun = time.Minute

// GetsSpare reports whether a worker keeps a slot free for a receiver that has had no run in it for that long.
func GetsSpare(slots int, idle time.Duration) bool { return slots >= SmallWorker || idle < recentRun }

// Usable returns how many of a worker's free slots a receiver may use while it holds some. otherIsIdle means that
// another receiver gets a spare slot.
func Usable(held, free int, otherIsIdle bool) int {
	if held > 0 && otherIsIdle {
		return free - 1
	}
	return free
}

// AllowsReceiver reports whether a receiver without keys may start a run in a worker with that many slots and receivers.
func AllowsReceiver(held, usable, slots, receivers int) bool {
	return usable > 0 && (slots < SmallWorker || held < slots-Spare(slots, receivers))
}

// AllowsKey is Allows for the slots that a worker gives a lane. Keys leave one more free if a lane has several receivers.
func AllowsKey(held, usable, slots int, severalReceivers bool) bool {
	if severalReceivers {
		slots--
	}
	return Allows(held, usable, slots)
}

// BlocksFor returns for how long after its last start a receiver without room may hold up its lane, if its last run took
// that long. After that it counts as slow, and is paused if other receivers have work.
func BlocksFor(took time.Duration) time.Duration {
	if took >= LongRun {
		return SlowAfter
	}
	return BlockingRun
}

// Pause returns how long that pause lasts. It grows with the runs, because the others wait each time until the
// receiver's messages have left the queue.
func Pause(length time.Duration) time.Duration { return min(max(length/4, time.Second), LongRun) }

// CrowdsOut reports whether a receiver's long runs hold most slots beside a busy receiver with much shorter ones.
func CrowdsOut(held, slots int, took, otherTook time.Duration) bool {
	return took >= LongRun && held > slots/2 && otherTook > 0 && otherTook <= took/4
}

// fewSlots is the number below which only one key may hang, because a second spare slot costs too much.
const fewSlots = 5

// Most returns how many of its receiver's slots one key may hold.
func Most(slots int) int {
	if slots < fewSlots {
		return max(slots-1, 1)
	}
	return slots - 2
}

// Allows reports whether a key may start a run. Of the slots, it holds held, and free are not in use.
func Allows(held, free, slots int) bool {
	if held == 0 {
		return free > 0
	}
	return free > 1 && held < Most(slots)
}

// KeyDelay returns for how long a worker delays a row whose key has no room, if the key's runs have that length. It
// rounds, because equal delays share a statement.
func KeyDelay(length time.Duration) time.Duration {
	return min(max(length.Truncate(SlowAfter), SlowAfter), LongRun)
}

// UsualRows returns how many rows a key with long runs may have queued or running, if its lane has that many slots.
// concurrency is the key's own, or zero.
func UsualRows(slots, concurrency int) int {
	switch {
	case concurrency == 0:
		return max(slots*3/4, 1) // each worker keeps some slots free
	case slots == 1: // even if the relay knows no worker
		return concurrency
	}
	return min(concurrency, slots)
}

const (
	// quickWork is the work that a key with short runs may have, up to mostRows.
	quickWork = 500 * time.Millisecond
	mostRows  = 500 // each claim reads them all
)

// QuickRows returns how many rows a key may have that finishes this many a second, if that is more than UsualRows.
func QuickRows(perSecond float64) int { return int(min(perSecond*quickWork.Seconds(), mostRows)) }
