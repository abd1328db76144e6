package asynq

import (
	"sync/atomic"
	"time"
)

// A server's plain tasks take the same slots as its recorded ones, but leave nothing in the database. So its heartbeat
// reports them, or the planner would advise slots for the recorded tasks alone. A few short ones, as from Asynq's
// Scheduler, don't change that advice, so plain tasks only matter from this share of the recorded ones' slot time.
const leastPlainShare = 0.05

// slotUse measures the slot time of a server's tasks.
type slotUse struct {
	plain, recorded atomic.Int64 // in microseconds
	plainTasks      atomic.Int64
}

// ended adds a task that has just ended.
func (u *slotUse) ended(started time.Time, isRecorded bool) {
	took := time.Since(started).Microseconds()
	if isRecorded {
		u.recorded.Add(took)
		return
	}
	u.plain.Add(took)
	u.plainTasks.Add(1)
}

// plainRate returns the plain tasks per second since a time before the first, or 0 if they hardly took any slot time.
func (u *slotUse) plainRate(since time.Time) float64 {
	if float64(u.plain.Load()) <= leastPlainShare*float64(u.recorded.Load()) {
		return 0
	}
	return float64(u.plainTasks.Load()) / max(1, time.Since(since).Seconds())
}
