package planner

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/waybill-go/waybill/sizing"
)

// draw returns a number whose logarithm is uniform.
type draw func(low, high float64) float64

func seconds(value float64) time.Duration { return time.Duration(value * float64(time.Second)) }

// withDeadline gives a question a backlog of some thousand rows, which must end within 60 to 600 runs.
func withDeadline(q *Question, between draw) (rate float64) {
	q.Load.Backlog, q.Within = int(between(3000, 10_000)), seconds(max(60, q.Load.Run.Seconds()*between(60, 600)))
	return float64(q.Load.Backlog) / q.Within.Seconds()
}

// questions turn a load with a run time into a random question of each kind.
var questions = map[string]func(q *Question, between draw){
	"steady": func(q *Question, between draw) { q.Load.Arrivals = between(1, 40) / q.Load.Run.Seconds() },
	"backlog and arrivals": func(q *Question, between draw) {
		q.Load.Arrivals = withDeadline(q, between) * between(0.1, 2)
	},
	"percentiles": func(q *Question, between draw) {
		withDeadline(q, between)
		q.P50, q.P99, q.Within = q.Load.Run, seconds(q.Load.Run.Seconds()*between(2, 20)), 5*q.Within
	},
	"limit": func(q *Question, between draw) { q.Load.RateLimit = withDeadline(q, between) * between(0.3, 2) },
	"outage": func(q *Question, between draw) {
		q.Load.Arrivals = withDeadline(q, between) * between(0.2, 2)
		q.Load.Backlog, q.Outage = 0, seconds(float64(q.Load.Backlog)/q.Load.Arrivals)
	},
	"receivers": func(q *Question, between draw) {
		withDeadline(q, between)
		q.Receivers, q.Processes = int(between(2, 6)), int(between(1, 5))
	},
}

// simulated asks the question as the command simulate does, with the slots of the report.
func simulated(t *testing.T, q Question, r *Report, seed uint64, steadyRows int) (result sizing.Result) {
	t.Helper()
	s, err := sizing.Scenario("burst")
	s.Rows, s.Arrivals, s.RateLimit, s.Seed = q.Load.Backlog, q.Load.Arrivals, q.Load.RateLimit, seed
	if q.Outage > 0 {
		s.Faults = []sizing.Fault{{Kind: []sizing.FaultKind{sizing.RelaysDown, sizing.QueueLoss}[seed%2], For: q.Outage, Share: 1}}
	} else if s.Rows == 0 {
		s.Steady, s.Rows = true, steadyRows
	}
	if err == nil {
		s.Workers, s.Run, s.CV, err = q.Apply(r.AllSlots(), q.Load.Run, q.Load.CV)
	}
	if err == nil {
		result, err = sizing.Simulate(s)
	}
	if err != nil || result.End != sizing.EndSettled {
		t.Fatalf("%+v: %+v, %v", q, result, err)
	}
	result.Finish -= q.Outage.Seconds()
	return result
}

// checkAgreement compares each answer with one simulation, which is a single random case. So nine in ten must agree.
func checkAgreement(t *testing.T, loads, steadyRows int) {
	for kind, complete := range questions {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			agree, late := 0, 0
			for seed := range uint64(loads) {
				random := rand.New(rand.NewPCG(seed, 0))
				between := func(low, high float64) float64 { return low * math.Pow(high/low, random.Float64()) }
				q := Question{Load: sizing.NewLoad(0)}
				q.Load.Run, q.Load.CV = seconds(between(0.2, 10)), []float64{0, 0.3, 1, 1}[random.IntN(4)]
				complete(&q, between)
				r, err := fromAverages(q)
				if err != nil {
					t.Fatalf("%+v: %v", q, err)
				}
				got, run := simulated(t, q, r, seed, steadyRows), q.Load.Run.Seconds()
				// Waits are shorter than a run if there is no backlog, so they may differ by a fifth of a run.
				near := func(got, want float64) bool { return math.Abs(got-want) <= max(0.1*want, 0.2*run) }
				waits := q.Load.Arrivals == 0 || (near(got.UsualWait, r.UsualWait) && near(got.LongWait, r.LongWait))
				if waits && (q.Within == 0 || near(got.Finish, r.End)) {
					agree++
				} else {
					t.Logf("%+v: the end is %.0f, not %.0f; the waits are %.2f and %.2f, not %.2f and %.2f",
						q, got.Finish, r.End, got.UsualWait, got.LongWait, r.UsualWait, r.LongWait)
				}
				if r.RateNeeded > 0 { // follow the advice
					q.Load.RateLimit, q.Load.Workers = r.RateNeeded, r.Slots
					if r, err = fromAverages(q); err != nil || r.TooFewSlots() {
						t.Fatalf("%+v: the advice is not enough: %v", q, err)
					}
					got = simulated(t, q, r, seed, steadyRows)
				}
				if q.Within > 0 && r.Slots > 0 && got.Finish > r.Within {
					late++
				}
			}
			t.Logf("of %d loads, %d agree and %d end late", loads, agree, late)
			if 10*agree < 9*loads || 100*late > loads {
				t.Error("want nine in ten, and at most one in 100")
			}
		})
	}
}

func TestSimulationsAgree(t *testing.T) {
	t.Parallel()
	checkAgreement(t, 3, 20_000)
}
