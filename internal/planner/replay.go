package planner

import (
	"cmp"
	"fmt"
	"math"
	"sort"
	"time"

	"github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/sizing"
)

// DefaultWait is the goal of a replay, unless the question has one.
const DefaultWait = 5 * time.Second

const mostSlots = 1 << 30

// enoughDeliveries is how many it takes to check a replay against new workers.
const enoughDeliveries = 100

// Replay is the answer from recorded traffic. Long waits are at the confidence, which is the p99 by default.
type Replay struct {
	Goal   float64 `json:"wait_goal_seconds"`
	Growth float64 `json:"growth"`
	Needed int     `json:"slots_needed,omitempty"` // missing if no number of workers meets the goal
	Useful int     `json:"useful_slots,omitempty"` // in that case, the slots that add no more than the goal

	Workers     int `json:"workers_needed,omitempty"`   // of today's size; missing if no number meets the goal
	WorkerSlots int `json:"slots_per_worker,omitempty"` // the size of those workers

	Slots     int       `json:"slots"` // that the following waits are for: the given, the running or the needed ones
	UsualWait float64   `json:"usual_wait_seconds"`
	LongWait  float64   `json:"long_wait_seconds"`
	WorstWait float64   `json:"worst_wait_seconds"`
	WorstAt   time.Time `json:"worst_at,omitzero"`
	LimitWait float64   `json:"limit_wait_seconds"` // the long wait for order and limits alone

	Today *Today `json:"today,omitempty"` // missing for a file

	Deliveries int      `json:"deliveries"` // including the waiting and the expired ones
	Waiting    int      `json:"waiting"`
	Expired    int      `json:"expired"`
	Retries    int      `json:"retries"` // including the runs after a deferral
	Arrivals   float64  `json:"arrivals_per_second"`
	Sampled    bool     `json:"sampled"`           // only the busiest periods were read
	Periods    []Period `json:"periods,omitempty"` // missing if a file has no dates

	question Question
	trace    *replay.Trace
	demand   *replay.Demand
	other    *Replay // of trace.Other
	worstAt  float64
	limited  replay.Receiver
}

// Period is a time that was replayed.
type Period struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// Today compares a lane's real wait with a replay for the slots that are running, without growth.
type Today struct {
	Slots     int       `json:"slots"` // if it is 0, there is nothing to compare
	Measured  float64   `json:"measured_wait_seconds"`
	Replayed  float64   `json:"replayed_wait_seconds"`
	Disagrees bool      `json:"disagrees"`      // so don't rely on the needed slots
	Since     time.Time `json:"since,omitzero"` // set if only the time since the newest worker started was compared
}

// newReplay answers a question from a trace that has grown by a factor. Of the question's load, it only uses the slots,
// the confidence and the rate limit, which replaces those of the receivers. running describes today's workers.
func newReplay(q Question, trace *replay.Trace, growth float64, running Workers) (*Replay, error) {
	share := q.Load.Confidence
	switch _, _, _, err := q.Apply(q.Load.Workers, q.Load.Run, q.Load.CV); {
	case err != nil:
		return nil, err
	case !(share > 0 && share < 1):
		return nil, fmt.Errorf("confidence %g: %w", share, sizing.ErrInvalid)
	case q.Load.Workers < 0 || q.Load.Workers > mostSlots:
		return nil, fmt.Errorf("%d slots: %w", q.Load.Workers, sizing.ErrInvalid)
	case !(q.Load.RateLimit >= 0) || math.IsInf(q.Load.RateLimit, 1):
		return nil, fmt.Errorf("rate limit %g: %w", q.Load.RateLimit, sizing.ErrInvalid)
	}
	q.sizeWorkers(running, trace.WorkerSlots)
	p := &Replay{
		Goal: cmp.Or(q.Wait, DefaultWait).Seconds(), Growth: growth, Sampled: trace.Minutes != nil, WorkerSlots: q.workerSlots,
		Waiting: trace.Count(replay.Waiting), Expired: trace.Count(replay.Expired), Retries: trace.Count(replay.Retry),
		question: q, trace: trace, demand: trace.Demand(growth, q.Load.RateLimit),
	}
	p.Deliveries, p.Arrivals = trace.Count(replay.Started)+p.Waiting+p.Expired, p.demand.Rate()
	if p.LimitWait, p.limited = p.demand.Limited(share); p.LimitWait <= p.Goal {
		p.Workers, p.Needed = p.fewest(p.demand)
	} else {
		_, p.Useful = p.fewest(p.demand.AfterLimits())
	}
	p.Slots = cmp.Or(q.Load.Workers, p.Needed, p.Useful, mostSlots)
	waits := p.demand.Waits(q.replayed(p.Slots), share)
	p.UsualWait, p.LongWait, p.WorstWait, p.worstAt = waits.Median, waits.Long, waits.Worst, waits.WorstAt
	if !trace.Start.IsZero() {
		for _, period := range trace.Periods {
			p.Periods = append(p.Periods, Period{trace.At(period.From), trace.At(period.To)})
		}
		if p.WorstWait > 0 {
			p.WorstAt = trace.At(p.worstAt)
		}
	}
	if trace.Lane != "" {
		p.Today = p.compare(running)
	}
	if p.lacksWork() {
		p.keepToday()
	}
	return p, nil
}

// fewest returns the smallest number of workers that meets the goal, and the fewest slots that this many workers need
// between them. Both are 0 if no number is enough.
func (p *Replay) fewest(d *replay.Demand) (workers, slots int) {
	q := p.question
	meets := func(n int) bool { return d.Meets(q.spreadOver(n*q.workerSlots, n), q.Load.Confidence, p.Goal) }
	if workers = smallest(1, mostSlots/q.workerSlots, meets); workers == 0 {
		return 0, 0
	}
	return workers, p.fewestSlots(d, workers)
}

// fewestSlots comes after the workers, because a slot more can mean a worker more, whose spare slots cost more than it adds.
func (p *Replay) fewestSlots(d *replay.Demand, workers int) int {
	q := p.question
	meets := func(slots, workers int) bool { return d.Meets(q.spreadOver(slots, workers), q.Load.Confidence, p.Goal) }
	all := workers * q.workerSlots
	slots := all - q.workerSlots + 1
	slots += sort.Search(all-slots, func(i int) bool { return meets(slots+i, workers) })
	if q.processesGiven {
		slots = max(slots, smallest(slots, mostSlots, func(n int) bool { return meets(n, q.Processes) }))
	}
	return slots
}

// smallest returns the first number from least to most that is enough, or 0. It tries small ones first.
func smallest(least, most int, isEnough func(int) bool) int {
	enough := least
	for ; !isEnough(enough); least, enough = enough+1, min(2*enough, most) {
		if enough >= most {
			return 0
		}
	}
	return least + sort.Search(enough-least, func(i int) bool { return isEnough(least + i) })
}

// compare checks the replay against reality. The history doesn't say how many slots there used to be. So if the whole
// period disagrees, only the time of today's workers counts.
func (p *Replay) compare(running Workers) *Today {
	q := p.question
	slots := running.spreadOver(max(1, q.Running), q.runningWorkers)
	whole := p.trace.Compare(slots, q.Load.Confidence, 0)
	if q.Running == 0 {
		return &Today{Measured: whole.Measured}
	}
	if changed := p.trace.SlotsSince.Sub(p.trace.Start).Seconds(); changed > 0 && p.disagrees(whole) {
		recent := p.trace.Compare(slots, q.Load.Confidence, changed)
		if recent.Deliveries >= enoughDeliveries {
			return &Today{
				Slots: q.Running, Measured: recent.Measured, Replayed: recent.Replayed, Disagrees: p.disagrees(recent),
				Since: p.trace.SlotsSince,
			}
		}
	}
	return &Today{Slots: q.Running, Measured: whole.Measured, Replayed: whole.Replayed, Disagrees: p.disagrees(whole)}
}

// disagrees also counts a small difference if it hides a missed goal. The answer would otherwise promise that the very
// workers that have missed it are enough.
func (p *Replay) disagrees(c replay.Comparison) bool {
	return !p.isClose(c.Measured, c.Replayed) || (c.Replayed <= p.Goal && c.Measured > p.Goal)
}

// isClose allows for a quarter, and for the time that relays and Asynq's servers take to poll, unless the goal doesn't.
func (p *Replay) isClose(measured, replayed float64) bool {
	const polling = 1.5 // seconds
	return math.Abs(measured-replayed) <= max(measured/4, min(polling, p.Goal))
}

// advised returns the workers that the answer names.
func (p *Replay) advised() int { return cmp.Or(p.Workers, p.workersFor(p.Useful), 1) }

func (p *Replay) withWorkers(workers int) replay.Slots {
	q := p.question
	q.processesGiven = false
	return q.replayed(workers * p.WorkerSlots)
}
