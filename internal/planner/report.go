package planner

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill/sizing"
)

// Question is what a planner asks. Load.Workers is all slots, including those that stay free.
type Question struct {
	Load sizing.Load
	Workers
	Within   time.Duration // the time in which the backlog must end; 0 is any
	Wait     time.Duration // the time in which deliveries must start, at the confidence; 0 is any
	Outage   time.Duration // the arrivals of this time join the backlog, and all other times count from its end
	NoWindow bool          // the text also has the lease for relays without a window
	Live     *Lane         // nil if the load was not measured
	Running  int           // the slots that the lane has today, which the chart compares with; 0 is unknown

	// Missing says which work the history lacks, if the load's averages come from that history.
	Missing string

	receivers                   []Receiver
	workerSlots, runningWorkers int  // see sizeWorkers
	processesGiven              bool // by the user; otherwise a replay adds or removes workers with the slots
	assumesReceivers            bool // because the user hasn't said how many there are
	slotsGiven                  bool // by the user, even if they are the running ones
}

// Report is the advice for a load. Its Load has only the slots that can run, and the leases of its Answer are for
// relays without a window.
type Report struct {
	sizing.Answer
	// Basis is the Answer's Load for scripts. It is missing for a file, which has no averages.
	Basis *Basis `json:"load,omitempty"`

	Verdict  Verdict `json:"verdict,omitempty"` // of the given lease: as a measured lane runs, or else without a window
	Within   float64 `json:"within_seconds,omitempty"`
	WaitGoal float64 `json:"wait_goal_seconds,omitempty"`
	// Slots are needed to meet those goals, or else for the arrivals. They are missing if no number is enough.
	Slots      int `json:"slots_needed,omitempty"`
	UsualSlots int `json:"usual_slots,omitempty"` // to end within that time in half of all cases
	// RateNeeded is set if the given rate is too low. Then the needed slots are for this rate.
	RateNeeded float64 `json:"rate_needed_per_second,omitempty"`

	UsefulSlots int        `json:"useful_slots,omitempty"` // more do not help under the rate limit
	FreeSlots   int        `json:"free_slots,omitempty"`   // that workers keep for their other receivers
	Saturated   bool       `json:"saturated,omitempty"`    // arrivals leave less than a tenth of the slots free
	Spread      *Spread    `json:"spread,omitempty"`       // if the run time was given as percentiles
	Receivers   []Receiver `json:"receivers,omitempty"`
	Table       []Row      `json:"table,omitempty"`
	Live        *Lane      `json:"live,omitempty"`
	Replay      *Replay    `json:"replay,omitempty"` // with a goal for the wait, the needed slots and the waits come from it
	Doubt       string     `json:"doubt,omitempty"`  // why the answer may be wrong, in words that can change

	question   Question
	limit      float64 // the rate that more slots do not raise
	endless    bool    // rows arrive at least as fast as they are settled
	partial    bool    // deliveries wait for something that the model lacks, such as the limit of a key
	onlyReplay bool    // there are no averages, as for a file
	measured   bool    // Wait is a measured one, because that is longer than the calculated one
}

// Basis is the load that the advice is based on, whether its values were given, measured or calculated from the others.
type Basis struct {
	Backlog    int     `json:"backlog"`
	Arrivals   float64 `json:"arrivals_per_second"`
	Drain      float64 `json:"drain_per_second"`
	Samples    int     `json:"samples"`               // the runs that Drain was measured from, or 0
	Slots      int     `json:"slots,omitempty"`       // missing if only the rate is known
	Run        float64 `json:"run_seconds,omitempty"` // the average; missing if only the rate is known
	CV         float64 `json:"cv"`
	Confidence float64 `json:"confidence"`
}

// Spread is the margin for many runs between the two percentiles.
type Spread struct {
	Run   float64 `json:"run_seconds"`            // the average
	Slots int     `json:"slots_needed,omitempty"` // as advised with that average
	text  string
}

// Lane has the measurements of a running lane.
type Lane struct {
	Lane string `json:"lane"`
	sizing.Observed
	Limits   string `json:"limits,omitempty"`    // a line for each receiver with deliveries that wait for order or limits
	AtLimit  bool   `json:"at_limit,omitempty"`  // the lane has no other backlog, so more workers do not help
	NoWindow bool   `json:"no_window,omitempty"` // a running relay has no window
}

// ErrIdle is returned if only a faster rate than the measured one could make a lease long enough.
var ErrIdle = errors.New("the workers have always kept up, so their top speed is unknown: " +
	"measure again while there is a backlog, or pass --rate")

// fromAverages answers with the formulas of package sizing.
func fromAverages(q Question) (*Report, error) {
	r, live := &Report{Within: q.Within.Seconds(), Receivers: q.receivers, Live: q.Live, question: q}, q.Live
	r.WaitGoal = q.Wait.Seconds()
	load, err := q.load()
	if err != nil {
		return nil, err
	}
	if live != nil && live.LowerBound && (load.Workers > 0 || q.hasGoal() || (load.Backlog == 0 && load.Arrivals > 0)) {
		load.Drain, load.Samples, live.LowerBound = 0, 0, false // the slots and the run time say more
	}
	if err := r.plan(&load); err != nil {
		return nil, err
	}
	if err := r.size(load); err != nil {
		return nil, err
	}
	if live != nil {
		r.judgeLane(live)
	} else if load.Lease > 0 {
		r.Verdict = judge(r.Answer)
	}
	if live != nil && live.LowerBound && r.Verdict != LongEnough {
		// Workers may be much faster than the measured rate, so no other verdict is certain.
		return nil, ErrIdle
	}
	if q.P50 > 0 && q.P99 > q.P50 {
		r.addSpread()
	}
	if r.Doubt = q.Missing; r.Doubt != "" {
		r.Slots = raised(r.Slots, q.Running)
	}
	return r, nil
}

// size calculates the Answer. If the load is endless, the rest of the advice is still useful.
func (r *Report) size(load sizing.Load) (err error) {
	q, known := r.question, r.Live == nil || !r.Live.LowerBound // or else workers may be much faster
	arrivals := load.Arrivals
	if r.Answer, err = sizing.Size(load); errors.Is(err, sizing.ErrArrivals) || errors.Is(err, sizing.ErrTooLong) {
		r.endless, load.Arrivals = known, 0
		r.Answer, err = sizing.Size(load)
	}
	if err != nil {
		return err
	}
	r.Saturated = r.endless || (known && load.Arrivals >= r.LowDrain)
	if !q.hasGoal() && load.Backlog > 0 && !r.Saturated {
		r.Slots = 0 // those for the arrivals alone would hardly end the backlog
	}
	if r.endless {
		const never = 100 * 365 * 24 * 3600 // seconds, the longest time that package sizing calculates
		r.End, r.LatestEnd, r.UsualWait, r.LongWait, r.Wait, r.Lease = never, never, never, never, never, never
	} else if q.Outage > 0 { // the first arrival waits for the whole outage
		first := q.Outage.Seconds() + float64(q.Load.Backlog)/r.rate()
		r.UsualWait, r.LongWait = max(r.UsualWait, first/2), max(r.LongWait, first)
	}
	r.WorkersNeeded = q.slotsFor(r.WorkersNeeded)
	r.FreeSlots = cmp.Or(q.Load.Workers, q.slotsFor(r.Load.Workers)) - r.Load.Workers
	r.Basis = &Basis{
		Backlog: r.Load.Backlog, Arrivals: arrivals, Drain: r.Load.Drain, Samples: r.Load.Samples,
		Slots: r.AllSlots(), Run: r.Load.Run.Seconds(), CV: r.Load.CV, Confidence: r.Load.Confidence,
	}
	return nil
}

// addSpread answers the question again for the same slots, and lognormal run times with the same percentiles.
func (r *Report) addSpread() {
	q := r.question
	q.Load.Run, q.Load.CV = q.spread()
	q.P50, q.P99, q.Load.Workers = 0, 0, r.AllSlots()
	other, err := fromAverages(q)
	r.Spread = &Spread{Run: q.Load.Run.Seconds()}
	if err != nil {
		r.Spread.text = err.Error() + "."
		return
	}
	r.Spread.Slots, r.Spread.text = other.advised(), other.outcome()[0]
}

// judgeLane judges the lease of a running lane.
func (r *Report) judgeLane(live *Lane) {
	asMeasured := r.Load.Backlog == live.Queued+live.Due && r.question.Load.Workers == live.Load.Workers
	if wait := max(live.WaitP99, live.OldestWait); asMeasured && wait > r.Wait {
		r.Wait, r.Lease, r.measured = wait, math.Ceil(wait), true
	}
	r.partial = live.Limits != "" && r.Load.RateLimit == 0
	if live.AtLimit || r.measured {
		r.WorkersNeeded = 0
	}
	r.Verdict = LongEnough // a relay with a window does not send a message again while it waits
	if live.NoWindow {
		r.Verdict = judge(r.Answer)
	}
}

// TooFewSlots reports whether a goal, or the arrivals of a plan, leave the slots without their reserve.
func (r *Report) TooFewSlots() bool {
	if r.Replay != nil {
		return r.Replay.question.Wait > 0 && r.Replay.misses()
	}
	if r.Within == 0 && r.WaitGoal == 0 {
		return r.Saturated && r.question.Live == nil
	}
	return r.endless || r.Slots == 0 || r.AllSlots() < r.Slots || r.RateNeeded > 0
}

// onlyLacksReserve reports whether the forecast meets the goals, although TooFewSlots is true.
func (r *Report) onlyLacksReserve() bool {
	return r.TooFewSlots() && r.question.hasGoal() && (r.Within == 0 || r.LatestEnd <= r.Within) && !r.waitsTooLong()
}

func (r *Report) waitsTooLong() bool {
	_, long := r.waits()
	return r.WaitGoal > 0 && long > r.WaitGoal
}

// Endless reports whether rows arrive at least as fast as they are settled.
func (r *Report) Endless() bool { return r.endless }

// tooCloseToTell reports whether the load only counts as endless because the measured throughput has an error.
func (r *Report) tooCloseToTell() bool {
	return r.endless && r.Load.Samples > 0 && r.question.Load.Arrivals < r.rate()
}

// AllSlots returns the slots that the Answer is for, including those that stay free.
func (r *Report) AllSlots() int { return r.Load.Workers + r.FreeSlots }

// Verdict rates a lease.
type Verdict string

const (
	LongEnough Verdict = "long enough"
	Tight      Verdict = "tight"
	TooShort   Verdict = "too short"
)

// A lease is tight if messages may wait for more than this share of it.
const tightShare = 0.8

func judge(answer sizing.Answer) Verdict {
	switch {
	case answer.Wait > answer.Judged || !answer.Converges:
		return TooShort
	case answer.Wait > tightShare*answer.Judged:
		return Tight
	}
	return LongEnough
}

// Row is one row of the table that compares leases.
type Row struct {
	Lease float64 `json:"lease_seconds"`
	Holds int     `json:"holds_rows"` // rows that start within the lease
	Note  string  `json:"note,omitempty"`
	sizing.Prediction
}

// commonLeases are candidates for the table, in seconds.
var commonLeases = []float64{1, 5, 10, 30, 60, 300, 600, 900, 1200, 1800, 2700, 3600, 7200, 14400, 28800, 86400}

// Compare adds the table. It compares the recommended and the given lease with up to five
// shorter ones.
func (r *Report) Compare() error {
	if r.endless { // no lease is long enough
		return nil
	}
	below := slices.DeleteFunc(slices.Clone(commonLeases), func(lease float64) bool { return lease >= r.Lease })
	leases := append(below[max(0, len(below)-5):], r.Lease, r.Judged)
	slices.Sort(leases)
	for _, lease := range slices.Compact(leases) {
		load := r.Load
		load.Lease = time.Duration(lease * float64(time.Second))
		other, err := sizing.Size(load)
		if err != nil {
			return err
		}
		row := Row{Lease: lease, Holds: other.MaxBacklog, Prediction: other.Prediction}
		switch lease {
		case r.Lease:
			row.Note = "recommended"
		case r.Judged:
			row.Note = "yours"
		}
		r.Table = append(r.Table, row)
	}
	return nil
}

// waits returns the median wait for a slot, and the wait at the confidence. Package sizing only has those of new
// deliveries, so if there are none, they are the waits of the backlog's own deliveries.
func (r *Report) waits() (usual, long float64) {
	if r.question.Load.Arrivals > 0 || r.endless {
		return r.UsualWait, r.LongWait
	}
	wait := func(share float64) float64 {
		ahead := share * float64(r.Load.Backlog)
		wait := max(0, ahead-float64(r.Load.Workers)) / r.Load.Drain
		if r.limit > 0 { // it lets the deliveries of one second start at once
			wait = max(wait, ahead/r.limit-1)
		}
		return wait
	}
	return wait(0.5), wait(r.Load.Confidence)
}
