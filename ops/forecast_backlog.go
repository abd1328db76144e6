package ops

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/engine/share"
	"github.com/waybill-go/waybill/store"
)

// backlogAfter is how long deliveries wait before they are a backlog.
const backlogAfter = 5 * time.Second

// pace is how a receiver works at present. Rates are per minute.
type pace struct {
	*Receiver
	left    float64 // deliveries
	in, out float64
	slots   float64 // that it holds on average; 0 if that is unknown
	run     time.Duration
	newest  time.Time // when the last of its backlog became due; zero if that is before the sample
	end     float64   // minutes until nothing waits; infinite if the backlog grows
}

// forecastBacklogs replaces the forecasts of receivers with a backlog. The averages of the last
// minutes are wrong for them, because they contain the burst and the idle time before it.
func (r *Report) forecastBacklogs(ctx context.Context, st store.Store) error {
	if !slices.ContainsFunc(r.Receivers, r.drainsBacklog) {
		return nil
	}
	newest, err := r.readSample(ctx, st)
	if err != nil {
		return err
	}
	for _, receivers := range r.sharingSlots() {
		paces := r.measure(receivers, newest)
		r.drain(paces)
		keepOrder(paces)
		for _, f := range paces {
			switch waiting := f.backlog(); {
			case !r.drainsBacklog(f.Receiver):
			case !math.IsInf(f.end, 1):
				f.DoneIn, f.State = f.end*60, ""
			case waiting <= f.out: // a short queue is never empty while deliveries arrive
				f.DoneIn, f.State = waiting/f.out*60, ""
			default:
				f.DoneIn, f.State = 0, "grows"
			}
		}
	}
	return nil
}

// forecastLimits lets no backlog end sooner than the receiver's rate allows. That rate is also
// known if it is new, or too low for a measurement.
func (r *Report) forecastLimits() {
	for _, receiver := range r.Receivers {
		if receiver.flow == nil || receiver.flow.Rules.Limit.Rate == 0 || receiver.State != "" {
			continue
		}
		whole := receiver.flow.Rules.Limit
		waiting := float64(receiver.Waiting - receiver.queued - receiver.blocked)
		if receiver.isLimited() && receiver.flow.Wait.Reason != "" && receiver.DoneIn == 0 {
			receiver.DoneIn = waiting / whole.Rate
		} else if receiver.DoneIn > 0 {
			receiver.DoneIn = max(receiver.DoneIn, (waiting-float64(whole.Size()))/whole.Rate)
		}
	}
}

func (r *Receiver) backlog() float64 { return float64(r.Waiting + r.Running + r.Retrying - r.blocked) }

// drainsBacklog reports whether a receiver works on a backlog. The pauses of a slow one are short.
func (r *Report) drainsBacklog(receiver *Receiver) bool {
	stopped := r.paused(receiver) && !r.pausedBy(receiver, store.SlotsHeld)
	return receiver.Waiting > 0 && !receiver.waits.IsZero() && r.At.Sub(receiver.waits) >= backlogAfter &&
		(receiver.DoneIn > 0 || receiver.State == "grows") && !stopped
}

// sharingSlots groups the receivers that have the same workers.
func (r *Report) sharingSlots() map[string][]*Receiver {
	workers := map[string]string{} // by lane
	for _, process := range r.Processes {
		if process.Kind == "worker" {
			for _, lane := range process.Lanes {
				workers[lane] += "\n" + process.ID
			}
		}
	}
	groups := map[string][]*Receiver{}
	for _, receiver := range r.Receivers {
		key := cmp.Or(workers[receiver.Lane], receiver.Lane, receiver.Key) // without workers, or without a lane
		groups[key] = append(groups[key], receiver)
	}
	return groups
}

// drain sets the end of each pace. When a backlog ends, the others get the slots that it frees. So drain
// goes from one end to the next, and raises the rates of the rest each time.
func (r *Report) drain(paces []*pace) {
	busy := slices.Clone(paces)
	now := 0.0  // minutes
	kept := 0.0 // slots for the arrivals of ended paces
	for len(busy) > 0 {
		first := slices.MinFunc(busy, func(a, b *pace) int { return cmp.Compare(a.needs(), b.needs()) })
		step := first.needs()
		if math.IsInf(step, 1) {
			return
		}
		now += step
		first.end = now
		busy = slices.DeleteFunc(busy, func(f *pace) bool { return f == first })
		held := 0.0
		for _, f := range busy {
			f.left -= (f.out - f.in) * step
			if f.wantsSlots() {
				held += f.slots
			}
		}
		freed := first.slots * max(0, 1-first.in/first.out)
		kept += first.slots - freed
		// Pauses make the measured slots of long runs rough. Alone, they get all slots but a spare one.
		if len(busy) == 1 && busy[0].run > share.LongRun && freed > 0 && kept == 0 {
			slots, _ := r.slots(busy[0].Lane)
			freed = float64(slots-1) - held
		}
		for _, f := range busy {
			if f.wantsSlots() {
				f.speedUp(1 + freed/held)
			}
		}
	}
}

func (f *pace) wantsSlots() bool { return f.left > 0 && f.slots > 0 && !f.isLimited() }

// speedUp multiplies the slots and the rate, as far as the receiver's limits allow.
func (f *pace) speedUp(factor float64) {
	runs, rate := f.ceiling()
	factor = max(1, min(factor, runs/f.slots, rate*60/f.out))
	f.out *= factor
	f.slots *= factor
}

// keepOrder lets no backlog end before an older one of its lane, because a lane runs the oldest
// delivery first. Receivers with keys or limits take turns instead, and workers pause those with longer runs.
func keepOrder(paces []*pace) {
	for _, older := range paces {
		if older.run == 0 || older.run > share.BlockingRun || older.Retrying > older.Waiting || older.flow != nil {
			continue
		}
		for _, f := range paces {
			isBehind := !f.newest.IsZero() && (f.in > 0 || !f.newest.Before(older.newest))
			if f.Lane == older.Lane && f.flow == nil && isBehind {
				f.end = max(f.end, older.end)
			}
		}
	}
}

// needs returns the minutes until nothing waits, at the present rates.
func (f *pace) needs() float64 {
	switch {
	case f.left <= 0:
		return 0
	case f.in >= f.out:
		return math.Inf(1)
	}
	return f.left / (f.out - f.in)
}
