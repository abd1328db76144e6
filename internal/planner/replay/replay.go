// Package replay replays recorded traffic, to find out how long it would have waited with any number of slots.
//
// The simulator of package sizing could do that too, but it also plays the relays and the leases, which is too slow for
// a search through dozens of slot counts. So a replay only has what decides the wait: a first-in, first-out queue, with
// the workers' own rules from packages limit and share. One test keeps the two in agreement, and package test/advised
// checks the answers against real relays and workers.
//
// All times are in seconds, and count from Trace.Start.
package replay

import (
	"cmp"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/flow"
)

// Trace is the traffic of a lane or a file. It doesn't change once it has been read.
type Trace struct {
	Start     time.Time // zero if a file only has relative times
	Until     time.Time // set if the user has chosen an end before now
	Length    float64
	Jobs      []Job
	Receivers []Receiver
	Periods   []Period // that the jobs are from

	// Minutes is set if there was too much traffic to read it all. It has the runs that became due in each minute.
	Minutes []float64
	Work    []float64 // the slot seconds that each of these minutes would have had if no run had waited

	// Missing says, in whole sentences, which work the lane had that Jobs and Minutes lack. It is empty if none does.
	Missing string
	// HasRecent reports that only older work is missing.
	HasRecent bool

	// Runs has what was seen of each receiver's runs, by its key. That can be more than Jobs has.
	Runs map[string]Runs

	// Outages are the times at which deliveries waited for something other than slots, such as a destination that was down.
	Outages []Outage

	// Interval is set if a file only has counts or rounded times. Its jobs are spread over intervals of this length.
	Interval float64
	// Other is the other way to read a file whose times may have been rounded. Only one of the two has an Interval.
	Other *Trace

	Lane          string    // empty for a file
	SharesWorkers bool      // with other lanes
	SlotsSince    time.Time // when the lane's newest worker started
	WorkerSlots   []int     // of each of the lane's running workers
	Notes         []string  // on how a file was read
	Doubts        []string  // the guesses that could change the answer

	stalls []stall // those of the outages in which nothing ran
}

// Runs sums up the runs of a receiver.
type Runs struct {
	Count      int
	Longest    float64
	IsComplete bool // for the default period too, since a shorter one can miss a nightly job
}

// Period is a part of a trace.
type Period struct{ From, To float64 }

// Outage is a time at which a receiver couldn't deliver.
type Outage struct {
	Period
	Receiver string // empty if it was the whole lane
}

// Receiver has today's order and limits of a receiver.
type Receiver struct {
	Name  string
	Rules flow.Rules
}

// Job is one use of a slot.
type Job struct {
	Due, Run float64
	Waited   float64 // in reality, until it started or expired, or until now
	Receiver int32   // index in Trace.Receivers
	Key      int32   // 0 is none; two receivers never share a number
	Kind     Kind
	Guessed  bool // the run time is borrowed from another job

	delivery int64   // 0 in a file
	ready    float64 // when order and limits let it start
	events   float32 // of a call that has been gathered again, and otherwise 0
	inOutage bool    // it has failed because its destination was down
}

// start returns when the job really started.
func (j *Job) start() float64 { return j.Due + j.Waited }

// Kind says what has become of a job.
type Kind uint8

const (
	Started Kind = iota // a delivery's first run
	Waiting
	Expired
	Retry   // any later run, also after a deferral
	Earlier // it became due before its period
)

// counts reports whether the job's wait is part of the result. The other jobs only occupy slots.
func (j *Job) counts() bool { return j.Kind < Retry }

// Count returns the number of jobs of a kind.
func (t *Trace) Count(kind Kind) (n int) {
	for i := range t.Jobs {
		if t.Jobs[i].Kind == kind {
			n++
		}
	}
	return n
}

// At converts seconds to a time.
func (t *Trace) At(seconds float64) time.Time {
	return t.Start.Add(time.Duration(seconds * float64(time.Second))).Round(time.Microsecond)
}

// guessRuns gives each Guessed job one of its receiver's known run times, newest first, unless it has already run for
// longer. It returns how many run times are known.
func (t *Trace) guessRuns() int {
	var all []float64
	own := make([][]float64, len(t.Receivers))
	for _, job := range t.Jobs {
		if !job.Guessed {
			all, own[job.Receiver] = append(all, job.Run), append(own[job.Receiver], job.Run)
		}
	}
	used := make([]int, len(t.Receivers))
	for i := range t.Jobs {
		if job := &t.Jobs[i]; job.Guessed && len(all) > 0 {
			known := own[job.Receiver]
			if len(known) == 0 {
				known = all
			}
			job.Run = max(job.Run, known[len(known)-1-used[job.Receiver]%len(known)])
			used[job.Receiver]++
		}
	}
	return len(all)
}

// trimAcks corrects short runs. The history ends a run when its outcome reaches the database, but the slot was free a few
// milliseconds earlier. During a backlog, that shows as a run that starts before its predecessor has ended.
//
// A time with more slots looks the same, so the correction is limited to what a late outcome can explain.
func (t *Trace) trimAcks(slots int) {
	const backlogged, plausible = 0.1, 0.05
	const ackDelay = 0.012 // workers gather outcomes for 10 ms, and the overlap in bench/replay is 10 to 12 ms
	var ran []*Job
	var ends []float64
	for i := range t.Jobs {
		if job := &t.Jobs[i]; !job.Guessed {
			ran, ends = append(ran, job), append(ends, job.Due+job.Waited+job.Run)
		}
	}
	slices.Sort(ends)
	slices.SortFunc(ran, func(a, b *Job) int { return cmp.Compare(a.Due+a.Waited, b.Due+b.Waited) })
	var overlaps []float64
	for i := slots; slots > 0 && i < len(ran); i++ {
		if ran[i].Waited > backlogged {
			overlaps = append(overlaps, ends[i-slots]-ran[i].Due-ran[i].Waited)
		}
	}
	// An average would include the idle time before each burst whose first runs had to wait for a poll.
	if overlap := quantile(overlaps, 0.5); len(overlaps) >= fewestRuns && overlap > 0 && overlap < plausible {
		for _, job := range ran {
			job.Run = max(job.Run-min(overlap, ackDelay), job.Run/4)
		}
	}
}
