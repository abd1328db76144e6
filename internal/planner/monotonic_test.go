package planner

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/sizing"
)

// randomQuestion combines a backlog, arrivals, an outage, slow runs, limits, spare slots and a deadline. Many questions
// are close to a point at which the bottleneck changes.
func randomQuestion(seed int) Question {
	random := rand.New(rand.NewPCG(uint64(seed), 1))
	between := func(low, high float64) float64 { return low * math.Pow(high/low, random.Float64()) }
	oneIn := func(n int) bool { return random.IntN(n) == 0 }
	q := Question{Load: sizing.NewLoad(0)}
	load := &q.Load
	load.Workers, load.Run = int(between(1, 500)), seconds(between(0.05, 30))
	load.CV = []float64{0, 0.3, 1, 1, 2}[random.IntN(5)]
	if oneIn(3) {
		q.Receivers, q.Processes = int(between(2, 6)), int(between(1, 5))
	}
	if oneIn(4) {
		q.P50, q.P99, load.Run = load.Run, seconds(load.Run.Seconds()*between(2, 30)), 0
	}
	slots, run, _, _ := q.Apply(load.Workers, load.Run, load.CV)
	drain := float64(slots) / run.Seconds()
	if oneIn(3) {
		load.RateLimit = drain * []float64{between(0.2, 3), between(0.88, 1.02)}[random.IntN(2)]
	} else if oneIn(6) { // something other than the slots decides the rate
		drain *= between(0.2, 1)
		load.Drain = drain
	}
	if !oneIn(3) {
		load.Arrivals = drain * []float64{between(0.05, 1.2), between(0.85, 1.02)}[random.IntN(2)]
		if oneIn(3) {
			q.Outage = seconds(between(1, 10_000))
		}
	}
	if load.Arrivals == 0 || oneIn(2) {
		load.Backlog = int(between(1, 200_000))
	}
	if oneIn(2) {
		q.Within = seconds(run.Seconds() * between(5, 5000))
	}
	return q
}

func forRandomQuestions(t *testing.T, check func(q Question, r *Report) error) {
	failures, questions := 0, soak.Size(300, soak.Longer(2000))
	for seed := range questions {
		q := randomQuestion(seed)
		if err := check(q, mustAnswer(t, q)); err != nil {
			if failures++; failures <= 5 {
				t.Errorf("%+v: %v", q, err)
			}
		}
	}
	if failures > 0 {
		t.Errorf("%d of %d questions fail", failures, questions)
	}
}

func mustAnswer(t *testing.T, q Question) *Report {
	t.Helper()
	r, err := fromAverages(q)
	if err != nil {
		t.Fatalf("%+v: %v", q, err)
	}
	return r
}

// times returns the times of a report, as JSON and the texts show them.
func times(r *Report) map[string]float64 {
	return map[string]float64{
		"end": r.End, "latest end": r.LatestEnd, "usual wait": r.UsualWait, "long wait": r.LongWait,
		"wait in the queue": r.Wait, "lease": r.Lease,
	}
}

func scaled(d time.Duration, by float64) time.Duration { return seconds(d.Seconds() * by) }

// easier has the changes that add slots or remove work. The factor is below 1.
var easier = map[string]func(q *Question, by float64){
	"more slots":       func(q *Question, by float64) { q.Load.Workers = int(float64(q.Load.Workers)/max(by, 0.1)) + 1 },
	"fewer rows":       func(q *Question, by float64) { q.Load.Backlog = int(float64(q.Load.Backlog) * by) },
	"a shorter outage": func(q *Question, by float64) { q.Outage = scaled(q.Outage, by) },
	"fewer arrivals": func(q *Question, by float64) {
		if q.Load.Arrivals *= by; by == 0 {
			q.Outage = 0
		}
	},
	"faster runs": func(q *Question, by float64) {
		by = max(by, 0.1)
		q.Load.Run, q.P50, q.P99 = scaled(q.Load.Run, by), scaled(q.P50, by), scaled(q.P99, by)
		q.Load.Drain /= by
	},
}

func TestMoreSlotsOrLessWorkNeverTakeLonger(t *testing.T) {
	t.Parallel()
	forRandomQuestions(t, func(q Question, r *Report) error {
		for name, change := range easier {
			for _, by := range []float64{0.999, 0.97, 0.7, 0} {
				other := q
				plans := by == 0.97 && q.Load.Drain == 0 // with a given rate, the advice is either for slots or for a rate
				if change(&other, by); !plans {
					other.Within = 0 // does not change the times, and takes long to plan for
				}
				after := mustAnswer(t, other)
				for what, got := range times(after) {
					if before := times(r)[what]; got > before*(1+1e-6) {
						return fmt.Errorf("with %s (%v), the %s rises from %v to %v", name, by, what, before, got)
					}
				}
				if !plans {
					continue
				}
				if after.TooFewSlots() && !r.TooFewSlots() {
					return fmt.Errorf("with %s (%v), the slots are no longer enough", name, by)
				}
				if r.Slots > 0 && r.RateNeeded == 0 && after.Slots > r.Slots {
					return fmt.Errorf("with %s (%v), the needed slots rise from %d to %d", name, by, r.Slots, after.Slots)
				}
			}
		}
		return nil
	})
}

// The true end is backlog ÷ (capacity - arrivals), so a change is small only in relation to the share of the capacity
// that is free. If an input changes by 1 % of that share, no time changes by more than 5 % of the longest time.
func TestASmallChangeGivesASmallChange(t *testing.T) {
	t.Parallel()
	changes := map[string]func(q *Question, by float64){
		"arrivals": easier["fewer arrivals"], "runs": easier["faster runs"], "outage": easier["a shorter outage"],
		"cv":    func(q *Question, by float64) { q.Load.CV *= by },
		"p50":   func(q *Question, by float64) { q.P50 = scaled(q.P50, by) },
		"p99":   func(q *Question, by float64) { q.P99 = scaled(q.P99, by) },
		"limit": func(q *Question, by float64) { q.Load.RateLimit *= by },
		"rows":  func(q *Question, by float64) { q.Load.Backlog = int(math.Ceil(float64(q.Load.Backlog) * by)) },
		"slots": func(q *Question, by float64) { q.Load.Workers = int(float64(q.Load.Workers) / by) },
	}
	free := func(r *Report) float64 {
		return 1 - r.question.Load.Arrivals/min(r.Load.Drain, cmp.Or(r.Load.RateLimit, r.Load.Drain))
	}
	forRandomQuestions(t, func(q Question, first *Report) error {
		for name, change := range changes {
			other, r := q, first
			other.Within = 0 // does not change the times, and takes long to plan for
			for step := 0; step < 5 && free(r) > 0.001; step++ {
				change(&other, 1-free(r)/100)
				after := mustAnswer(t, other)
				// Rows are whole: one more can need another round of runs, and the first one waits for a poll.
				rounding := 0.0
				if after.Load.Backlog != r.Load.Backlog || after.Load.Workers != r.Load.Workers || q.Load.Drain > 0 {
					rounding = r.LatestEnd / float64(max(1, min(r.Load.Backlog, after.Load.Backlog)))
					rounding += r.Load.Run.Seconds()
				}
				for what, got := range times(after) {
					before, small := times(r)[what], 0.05*max(r.LatestEnd, r.LongWait, r.Wait)+rounding
					if what != "lease" && math.Abs(got-before) > small { // the lease is the wait, rounded up
						return fmt.Errorf("step %d of the %s changes the %s from %v to %v", step, name, what, before, got)
					}
				}
				r = after
			}
		}
		return nil
	})
}

// The exact model is a fluid: the backlog falls by the difference between the capacity and the arrivals.
func TestLargeBacklogsEndLikeAFluid(t *testing.T) {
	t.Parallel()
	forRandomQuestions(t, func(q Question, r *Report) error {
		capacity := min(r.Load.Drain, cmp.Or(q.Load.RateLimit, r.Load.Drain))
		rows := float64(q.Load.Backlog) + q.Load.Arrivals*q.Outage.Seconds()
		if (q.Load.Arrivals >= capacity) != r.Endless() {
			return fmt.Errorf("the capacity is %v/s, and endless is %t", capacity, r.Endless())
		}
		exact, variance := rows/(capacity-q.Load.Arrivals), 1+r.Load.CV*r.Load.CV
		if exact < 3000*variance*r.Load.Run.Seconds() || rows*(1-q.Load.Arrivals/capacity) < 3000*variance {
			return nil // chance or the slowest run decides the end
		}
		if r.End < exact || r.LatestEnd < r.End || r.LatestEnd > 1.07*exact {
			return fmt.Errorf("the end is %v and at the latest %v, want about %v", r.End, r.LatestEnd, exact)
		}
		return nil
	})
}

// 180,000 rows ÷ (56 - 50) per second are 8h20m.
func TestTheReserveDoesNotLengthenAForecast(t *testing.T) {
	t.Parallel()
	for slots, hours := range map[int]float64{55: 10.25, 56: 8.5, 57: 7.3} {
		q := Question{Load: sizing.NewLoad(0), Outage: time.Hour}
		q.Load.Workers, q.Load.Run, q.Load.Arrivals = slots, time.Second, 50
		if got := mustAnswer(t, q).LatestEnd / 3600; math.Abs(got-hours) > 0.05 {
			t.Errorf("%d slots end within %.2f hours, want %v", slots, got, hours)
		}
	}
}

func TestOnlyTheFirstLineRecommendsSlots(t *testing.T) {
	t.Parallel()
	recommends := regexp.MustCompile(`(Use|You need) .*slot`)
	forRandomQuestions(t, func(q Question, _ *Report) error {
		q.NoWindow, q.Load.Lease = true, time.Minute
		r := mustAnswer(t, q)
		lines := r.Paragraphs()[0]
		if strings.HasPrefix(lines[0], "Use ") {
			lines = append(lines, r.Sentence())
		}
		if others := strings.Join(lines[1:], "\n"); recommends.MatchString(others) {
			return fmt.Errorf("%s\n%s", lines[0], others)
		}
		return nil
	})
}
