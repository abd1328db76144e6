package replay

import (
	"iter"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/minheap"
	"github.com/waybill-go/waybill/internal/engine/window"
	"github.com/waybill-go/waybill/internal/flow/share"
)

// This file plays the way of a job from the database to a slot. A relay puts it into a first-in, first-out queue, unless
// its key already has all the rows that it may have. The job at the front goes to a worker, which fleet.go chooses. If
// no worker has room for a slow receiver while others wait behind it, that receiver is paused. In the same situation, a
// key's job is delayed, unless a run happens to end before a worker notices.
//
// What a pause costs depends on chance and on the queue. At best, the receiver's jobs carry on in order as soon as it
// ends. At worst, they have to wait for a poll, and each worker sends the oldest message that it can't run to the back of
// the queue. A replay assumes the worst, so that its answer errs towards more workers.

// restart is how much longer a pause lasts at worst. It is the average wait for a relay or worker that polls every second.
const restart = 0.5 // seconds

// queuedWork is the work that a relay keeps in the queue by default, in seconds for each slot.
var queuedWork = window.DefaultMaxWait(time.Hour).Seconds()

// Slots describes the workers of a replay.
type Slots struct {
	All         int
	BesideIdle  int // that may be busy while some receiver has nothing running
	OneReceiver int // that a single receiver may hold
	Processes   int
	Receivers   int // of each worker, in all its lanes
}

// starts returns each job with the time at which it gets a slot. These times never fall.
func (d *Demand) starts(slots Slots) iter.Seq2[*Job, float64] {
	return func(yield func(*Job, float64) bool) {
		receivers := len(d.trace.Receivers)
		p := play{
			Demand: d, fleet: newFleet(slots, d.scale, receivers), keys: map[int32]*keyRows{}, wake: math.Inf(1),
			slowdown: max(1, d.scale/float64(slots.All)), queue: newQueue(receivers),
		}
		for p.advance() {
			if !p.startQueued(yield) {
				return
			}
		}
	}
}

// play is the state of a replay. It refers to jobs by their index.
type play struct {
	*Demand
	fleet    *fleet
	slowdown float64 // if a job stands for more runs than there are slots
	now      float64

	arrived          int // jobs so far
	keys             map[int32]*keyRows
	queue            queue
	wake             float64 // when a pause begins or ends, if nothing else happens before
	running, delayed ends
	meanRuns         []float64 // by receiver; nil until they are needed
}

// keyRows are the jobs of a key that have arrived and not ended.
type keyRows struct {
	most    int     // that a relay claims at a time
	claimed int     // queued or running
	aside   []int32 // delayed by a worker, and not replaced yet
	again   []int32 // due after such a delay; they are older than the held ones
	held    []int32 // in the database

	called  float64 // when its last call of waybill.OnMany started
	hadRoom bool    // for as many events again
}

// advance moves to the next thing that happens, and returns false if nothing is left.
func (p *play) advance() bool {
	arrival := math.Inf(1)
	if p.arrived < len(p.jobs) {
		arrival = p.jobs[p.arrived].ready
	}
	switch {
	case p.wake < min(arrival, firstOf(p.delayed), firstOf(p.running)):
		p.now = p.wake
	case len(p.running) > 0 && p.running[0].at <= min(arrival, firstOf(p.delayed)):
		run := p.running.Pop()
		job := &p.jobs[run.job]
		p.now = run.at
		p.fleet.end(run.worker, job.Receiver, p.sharedKey(job), duration(job.Run), p.now)
		if key := p.keys[job.Key]; key != nil {
			key.claimed, key.aside = key.claimed-1, key.aside[:max(0, len(key.aside)-1)]
			if p.claim(key); key.claimed == 0 {
				delete(p.keys, job.Key)
			}
		}
	case len(p.delayed) > 0 && p.delayed[0].at <= arrival:
		due := p.delayed.Pop()
		key := p.rowsOf(&p.jobs[due.job])
		p.now, key.aside = due.at, slices.DeleteFunc(key.aside, func(i int32) bool { return i == due.job })
		key.again = append(key.again, due.job)
		p.claim(key)
	case p.arrived < len(p.jobs):
		i := int32(p.arrived)
		p.now, p.arrived = arrival, p.arrived+1
		if job := &p.jobs[i]; job.Key == 0 {
			p.queue.add(job.Receiver, i)
		} else {
			key := p.rowsOf(job)
			key.held = append(key.held, i)
			p.claim(key)
		}
	default:
		return false
	}
	return true
}

func (p *play) rowsOf(job *Job) *keyRows {
	if key := p.keys[job.Key]; key != nil {
		return key
	}
	key := &keyRows{most: 1}
	if p.sharedKey(job) != 0 {
		own := p.trace.Receivers[job.Receiver].Rules.PerKey.Concurrency
		usual := share.UsualRows(p.fleet.slots, own)
		if key.most = max(usual, share.QuickRows(float64(usual)/max(job.Run, 0.001))); own > 0 {
			key.most = min(key.most, own)
		}
	}
	p.keys[job.Key] = key
	return key
}

// sharedKey returns 0 unless the job's key can have several runs, and so needs a share of each worker's slots.
func (d *Demand) sharedKey(job *Job) int32 {
	if rules := &d.trace.Receivers[job.Receiver].Rules; rules.Ordered || rules.MaxEvents > 0 {
		return 0
	}
	return job.Key
}

func (p *play) claim(key *keyRows) {
	for _, rows := range [...]*[]int32{&key.again, &key.held} {
		for ; len(*rows) > 0 && key.claimed < max(1, key.most-len(key.aside)); key.claimed++ {
			i := (*rows)[0]
			*rows = (*rows)[1:]
			p.queue.add(p.jobs[i].Receiver, i)
		}
	}
}

// startQueued gives jobs to workers for as long as they have room. It returns false if yield does.
func (p *play) startQueued(yield func(*Job, float64) bool) bool {
	for {
		i, othersWait, resumeAt := p.queue.first(p.now)
		if p.wake = resumeAt; i < 0 {
			return true
		}
		job := &p.jobs[i]
		worker, fits, again := p.fleet.choose(job.Receiver, p.sharedKey(job), duration(job.Run), p.now)
		if worker < 0 {
			releases := !p.atBest && p.queue.wasPaused(job.Receiver)
			if p.wake = min(p.wake, again); !othersWait && !releases {
				return true
			}
			if slowAt := p.fleet.slowAt(job.Receiver); slowAt > p.now {
				p.wake = min(p.wake, slowAt)
				return true
			}
			if othersWait {
				p.pause(job)
			} else {
				p.release(job.Receiver)
			}
			continue
		}
		if !fits && (p.atBest || (!othersWait && !p.otherKeysWait(job))) {
			p.wake = min(p.wake, again)
			return true
		}
		p.queue.remove(job.Receiver)
		if !p.take(i, worker, fits, yield) {
			return false
		}
	}
}

func (p *play) otherKeysWait(job *Job) bool {
	return slices.ContainsFunc(p.queue.receivers[job.Receiver].jobs, func(other queued) bool { return p.jobs[other.job].Key != job.Key })
}

// take starts a job, or delays it if its key doesn't fit. It returns false if yield does.
func (p *play) take(i, worker int32, fits bool, yield func(*Job, float64) bool) bool {
	job := &p.jobs[i]
	if !fits {
		key := p.keys[job.Key]
		key.claimed, key.aside = key.claimed-1, append(key.aside, i)
		p.delayed.Push(end{at: p.now + share.KeyDelay(duration(job.Run)).Seconds(), job: i})
		return true
	}
	p.fleet.start(worker, job.Receiver, p.sharedKey(job), p.now)
	p.running.Push(end{at: p.now + p.slowdown*job.Run, job: i, worker: worker})
	return p.report(job, yield)
}

func (p *play) pause(job *Job) {
	until := p.now + share.Pause(duration(job.Run)).Seconds()
	if !p.atBest {
		until += restart
	}
	p.queue.pause(job.Receiver, until)
}

// release sends a message of each worker to the back of the queue. A worker has to take a message to see whose it is. It
// does that once after a pause, and then waits for the slow receiver for as long as no other one has work.
func (p *play) release(receiver int32) {
	if p.meanRuns == nil {
		p.meanRuns = p.meanRunOfEach()
	}
	queued := float64(p.fleet.slots) * queuedWork / max(p.meanRuns[receiver], 0.001)
	p.queue.sendBack(receiver, len(p.fleet.workers), int(min(queued, float64(len(p.jobs)))))
}

// report yields a job that has started. A call that has had to wait also takes the events of its key's later calls, as
// far as they fit.
func (p *play) report(job *Job, yield func(*Job, float64) bool) bool {
	if job.events == 0 {
		return yield(job, p.now)
	}
	key, room := p.keys[job.Key], float32(p.trace.Receivers[job.Receiver].Rules.MaxEvents)-job.events
	call := *job
	if key.hadRoom { // so the previous call has taken the events that had arrived
		call.Due = max(call.Due, key.called)
	}
	if !yield(&call, p.now) {
		return false
	}
	for ; len(key.held) > 0; key.held = key.held[1:] {
		next := &p.jobs[key.held[0]]
		if room -= next.events; next.events == 0 || room < 0 {
			break
		}
		if !yield(next, p.now) {
			return false
		}
	}
	key.called, key.hadRoom = p.now, room >= job.events
	return true
}

// end is the end of a run or of a delay.
type end struct {
	at          float64
	job, worker int32
}

func (e end) Before(other end) bool { return e.at < other.at }

type ends = minheap.Of[end]

func firstOf(h ends) float64 {
	if len(h) == 0 {
		return math.Inf(1)
	}
	return h[0].at
}

// slice is a few seconds of the coarse replay.
type slice struct{ at, runs, wait float64 }

// coarse replays the work of each minute, as if its runs had arrived evenly, and returns the slices that wait.
// That misses short bursts, but shows the backlogs that outlast the periods of a sample. So the longer wait counts.
func (d *Demand) coarse(slots Slots) (waiting []slice) {
	const perMinute, length = 10, 6.0
	usable, behind := slots.BesideIdle, 0.0
	if len(d.trace.Receivers) == 1 {
		usable = slots.OneReceiver
	}
	for minute, runs := range d.minutes {
		for i := range perMinute {
			behind = max(0, behind+d.work[minute]/perMinute/float64(usable)-length)
			if wait := behind - d.meanRun; wait > 0 {
				waiting = append(waiting, slice{length * float64(minute*perMinute+i), runs / perMinute, wait})
			}
		}
	}
	return waiting
}
