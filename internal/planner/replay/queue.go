package replay

import (
	"math"
	"slices"
)

// queue is first in, first out, except that it passes over the jobs of receivers that workers have paused.
type queue struct {
	receivers []receiverQueue
	waiting   []int32 // the receivers that have jobs
	added     int
}

type receiverQueue struct {
	jobs        []queued
	pausedUntil float64
	wasPaused   bool // since its jobs were last sent back
}

type queued struct {
	job   int32
	place int
}

func newQueue(receivers int) queue {
	q := queue{receivers: make([]receiverQueue, receivers)}
	for i := range q.receivers {
		q.receivers[i].pausedUntil = math.Inf(-1)
	}
	return q
}

func (q *queue) add(receiver, job int32) {
	r := &q.receivers[receiver]
	if len(r.jobs) == 0 {
		q.waiting = append(q.waiting, receiver)
	}
	r.jobs, q.added = append(r.jobs, queued{job, q.added}), q.added+1
}

// first returns the job at the front or -1, whether other receivers wait behind it, and when the next pause ends.
func (q *queue) first(now float64) (job int32, othersWait bool, resumeAt float64) {
	first, resumeAt := queued{job: -1, place: math.MaxInt}, math.Inf(1)
	for _, receiver := range q.waiting {
		r := &q.receivers[receiver]
		if r.pausedUntil > now {
			resumeAt = min(resumeAt, r.pausedUntil)
			continue
		}
		if othersWait = first.job >= 0; r.jobs[0].place < first.place {
			first = r.jobs[0]
		}
	}
	return first.job, othersWait, resumeAt
}

// remove takes a receiver's first job out.
func (q *queue) remove(receiver int32) {
	r := &q.receivers[receiver]
	if len(r.jobs) > 1 {
		r.jobs = r.jobs[1:]
		return
	}
	r.jobs = r.jobs[:0] // so that the next job needs no allocation
	q.waiting = slices.DeleteFunc(q.waiting, func(other int32) bool { return other == receiver })
}

func (q *queue) pause(receiver int32, until float64) {
	r := &q.receivers[receiver]
	r.pausedUntil, r.wasPaused = until, true
}

func (q *queue) wasPaused(receiver int32) bool { return q.receivers[receiver].wasPaused }

// sendBack moves a receiver's first n jobs behind the others that are queued. The rest of a backlog is still in the
// database, and so stays behind them.
func (q *queue) sendBack(receiver int32, n, queued int) {
	r := &q.receivers[receiver]
	r.wasPaused = false
	front := r.jobs[:min(queued, len(r.jobs))]
	if n >= len(front) {
		return
	}
	first := slices.Clone(front[:n])
	for i := range front {
		if behind := i + n - len(front); behind >= 0 {
			front[i].job = first[behind].job
		} else {
			front[i].job = front[i+n].job
		}
	}
}
