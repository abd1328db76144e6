package planner

import (
	"cmp"
	"fmt"
	"math"
	"sort"

	"github.com/waybill-go/waybill/sizing"
)

// reliedOn is the share of the slots that plans of package sizing rely on.
const reliedOn = 0.9

func (q *Question) hasGoal() bool { return q.Within != 0 || q.Wait != 0 }

// load returns the question in the terms of package sizing.
func (q *Question) load() (load sizing.Load, err error) {
	load = q.Load
	load.Receivers = 0 // q.Workers accounts for the spare slots, because it knows the size of the workers
	if q.Wait > 0 && q.Wait < q.Outage {
		return load, fmt.Errorf("a wait of %s: %w: deliveries wait for the whole outage", Span(q.Wait.Seconds()), sizing.ErrInvalid)
	}
	missed := math.Ceil(load.Arrivals * q.Outage.Seconds())
	if q.Outage != 0 && !(missed > 0 && missed < 1e15 && load.Backlog >= 0) {
		return load, fmt.Errorf("an outage of %s with %g arrivals/s: %w: both must be above 0",
			Span(q.Outage.Seconds()), load.Arrivals, sizing.ErrInvalid)
	} else if q.Outage != 0 {
		load.Backlog += int(missed)
	}
	load.Workers, load.Run, load.CV, err = q.Apply(load.Workers, load.Run, load.CV)
	return load, err
}

// plan calculates the slots and the rate that the load needs. A load without slots gets the advised ones.
func (r *Report) plan(load *sizing.Load) (err error) {
	q, planned := r.question, *load
	// If the slots do not explain a given rate, more of them may not raise it.
	busy := load.Drain * load.Run.Seconds()
	if busy > 0 && load.Samples == 0 && (load.Workers == 0 || busy < 0.8*float64(load.Workers)) {
		planned.RateLimit, planned.Drain = min(load.Drain, cmp.Or(load.RateLimit, load.Drain)), 0
	} else if load.Samples > 0 && load.Workers > 0 && busy > float64(load.Workers) {
		planned.Drain = float64(load.Workers) / load.Run.Seconds() // the spare slots were in use
	}
	if r.limit = planned.RateLimit; r.limit > 0 {
		r.UsefulSlots = q.slotsFor(int(min(math.Ceil(r.limit*load.Run.Seconds()/reliedOn+1e-9), 1e9)))
	}
	hasSlots := load.Run > 0 || (load.Drain > 0 && load.Workers > 0)
	if q.hasGoal() || (load.Arrivals > 0 && hasSlots) {
		if r.Slots, r.UsualSlots, err = r.slots(planned); err != nil {
			return err
		}
		if r.advised() == 0 && r.limit > 0 {
			r.raiseLimit(planned)
		}
	}
	if load.Workers > 0 || load.Drain > 0 {
		return nil
	}
	slots := r.advised()
	if r.RateNeeded > 0 || (!q.hasGoal() && (load.Backlog > 0 || load.Arrivals == 0)) {
		slots = r.UsefulSlots
	}
	if slots == 0 && q.Within != 0 {
		return fmt.Errorf("%s: allow more time, or pass a lower --cv if your run times vary less", r.impossible())
	}
	if slots == 0 && load.Run > 0 && load.Backlog == 0 && load.Arrivals > 0 {
		return fmt.Errorf("%g arrivals/s: %w: they need more than a billion slots", load.Arrivals, sizing.ErrInvalid)
	}
	load.Workers = q.usable(slots)
	return nil
}

// slots returns Report.Slots and Report.UsualSlots.
func (r *Report) slots(load sizing.Load) (slots, usual int, err error) {
	q := r.question
	forWait := 0
	if q.Wait != 0 {
		if forWait, err = sizing.SlotsForWait(load, q.Wait); forWait == 0 || q.Within == 0 {
			return q.slotsFor(forWait), 0, err
		}
	}
	forBoth := func(slots int) int {
		if slots == 0 {
			return 0
		}
		return q.slotsFor(max(slots, forWait))
	}
	if slots, err = sizing.Slots(load, q.Within); err == nil && q.Within != 0 {
		load.Confidence = min(load.Confidence, 0.5)
		usual, err = sizing.Slots(load, q.Within)
	}
	return forBoth(slots), forBoth(usual), err
}

// advised returns the slots to use. If a rare run can be too slow for any number, they are for the usual case.
func (r *Report) advised() int { return cmp.Or(r.Slots, r.UsualSlots) }

// raiseLimit finds the lowest round rate with which some number of slots is enough.
func (r *Report) raiseLimit(load sizing.Load) {
	load.RateLimit = 0
	slots, usual, _ := r.slots(load) // it has accepted this load
	if slots == 0 && usual == 0 {
		return
	}
	lowest := r.limit
	if !r.question.hasGoal() {
		lowest = load.Arrivals / reliedOn
	}
	enough := func(step int) bool {
		number, _, unit := rateParts(lowest * math.Pow(1.005, float64(step)))
		load.RateLimit = math.Ceil(number) / unit
		r.Slots, r.UsualSlots, _ = r.slots(load)
		return r.Slots > 0 || (slots == 0 && r.UsualSlots > 0)
	}
	const steps = 10_000 // reach 10²¹ times the lowest rate
	enough(sort.Search(steps, enough))
	r.RateNeeded = load.RateLimit
}
