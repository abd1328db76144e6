package replay

import (
	"math"
	"time"

	"github.com/waybill-go/waybill/internal/flow/share"
)

// These limits keep a replay quick for any number of workers.
const (
	mostWorkers = 10_000 // beyond it, the workers become larger
	mostAsked   = 32     // for one job, beginning with the worker whose run has just ended
)

// fleet has the slots of each worker, because each keeps spare ones of its own. Package share says who may use them.
type fleet struct {
	slots     int
	receivers int // of each worker, in all its lanes
	workers   []workerSlots
	byKey     map[[2]int32]int // runs, by worker and key
	next      int              // the worker that is asked first
}

type workerSlots struct {
	size, free int
	receivers  []receiverSlots // of the lane
}

type receiverSlots struct {
	held         int
	began, ended float64       // the last time of each
	took         time.Duration // the run that ended last
}

// newFleet shrinks the workers' number, or else their size, if each job stands for several runs.
func newFleet(slots Slots, scale float64, receivers int) *fleet {
	f := &fleet{slots: max(1, int(float64(slots.All)/scale)), receivers: slots.Receivers, byKey: map[[2]int32]int{}}
	f.workers = make([]workerSlots, max(1, min(int(math.Round(float64(slots.Processes)/scale)), f.slots, mostWorkers)))
	for i := range f.workers {
		size := (f.slots + i) / len(f.workers)
		f.workers[i] = workerSlots{size: size, free: size, receivers: make([]receiverSlots, receivers)}
		for r := range receivers {
			f.workers[i].receivers[r] = receiverSlots{ended: math.Inf(-1)}
		}
	}
	return f
}

// choose returns the worker that takes a job, or -1 and when to ask again. It only returns one in which the job's key
// doesn't fit if there is no other.
func (f *fleet) choose(receiver, key int32, run time.Duration, now float64) (worker int32, fits bool, again float64) {
	worker, again = -1, math.Inf(1)
	for asked := range min(len(f.workers), mostAsked) {
		i := (f.next + asked) % len(f.workers)
		w := &f.workers[i]
		if w.free == 0 {
			continue
		}
		if fits = f.fits(i, receiver, key, now); !fits && (key == 0 || run < share.SlowAfter || f.usable(w, receiver, key, now) <= 0) {
			continue
		}
		if until := f.blockedUntil(w, now); until > now {
			again = min(again, until)
			continue
		}
		if worker = int32(i); fits {
			f.next = (i + 1) % len(f.workers)
			return worker, fits, now
		}
	}
	return worker, false, again
}

func (f *fleet) fits(worker int, receiver, key int32, now float64) bool {
	w := &f.workers[worker]
	if key == 0 {
		return share.AllowsReceiver(w.receivers[receiver].held, f.usable(w, receiver, key, now), w.size, f.receivers)
	}
	return share.AllowsKey(f.byKey[[2]int32{int32(worker), key}], f.usable(w, receiver, key, now), w.size, f.receivers > 1)
}

func (f *fleet) usable(w *workerSlots, receiver, key int32, now float64) int {
	return share.Usable(w.receivers[receiver].held, w.free, f.leavesSpare(w, receiver, key, now))
}

// blockedUntil returns when a worker takes messages again, unless a run ends before. A message doesn't name its
// receiver, so the worker takes none while any receiver has no room and isn't slow yet.
func (f *fleet) blockedUntil(w *workerSlots, now float64) float64 {
	until := now
	if w.free > share.Spare(w.size, f.receivers) {
		return until
	}
	for i, r := range w.receivers {
		if slowAt := r.began + share.BlocksFor(r.took).Seconds(); r.held > 0 && slowAt > until {
			if !share.AllowsReceiver(r.held, f.usable(w, int32(i), 0, now), w.size, f.receivers) {
				until = slowAt
			}
		}
	}
	return until
}

// slowAt returns when a worker with a spare slot first finds a receiver without room slow, unless a run ends before.
func (f *fleet) slowAt(receiver int32) float64 {
	at := math.Inf(1)
	for asked := range min(len(f.workers), mostAsked) {
		w := &f.workers[(f.next+asked)%len(f.workers)]
		if r := w.receivers[receiver]; w.free > 0 && r.held > 0 {
			at = min(at, r.began+share.BlocksFor(r.took).Seconds())
		}
	}
	return at
}

// leavesSpare counts the receivers of other lanes as idle, because the answer is for this lane alone.
func (f *fleet) leavesSpare(w *workerSlots, receiver, key int32, now float64) bool {
	if f.receivers <= 1 || f.receivers > len(w.receivers) {
		return f.receivers > 1
	}
	own := w.receivers[receiver]
	for i, other := range w.receivers {
		switch {
		case i == int(receiver):
		case other.held == 0 && share.GetsSpare(w.size, duration(now-other.ended)),
			other.held > 0 && key == 0 && share.CrowdsOut(own.held, w.size, own.took, other.took):
			return true
		}
	}
	return false
}

func (f *fleet) start(worker, receiver, key int32, now float64) {
	w := &f.workers[worker]
	w.free--
	w.receivers[receiver].began = now
	w.receivers[receiver].held++
	if key != 0 {
		f.byKey[[2]int32{worker, key}]++
	}
}

func (f *fleet) end(worker, receiver, key int32, took time.Duration, now float64) {
	w := &f.workers[worker]
	w.free++
	w.receivers[receiver].held--
	w.receivers[receiver].took = took
	w.receivers[receiver].ended, f.next = now, int(worker)
	if k := [2]int32{worker, key}; key != 0 {
		if f.byKey[k]--; f.byKey[k] == 0 {
			delete(f.byKey, k)
		}
	}
}

func duration(seconds float64) time.Duration { return time.Duration(min(seconds, never) * 1e9) }
