package advised

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/ops"
)

// The order of goroutines changes a result a little, so the short sample only has seeds that aren't close to a limit. It
// has each kind of outage.
var seeds = flag.String("seeds", soak.Size("4,10,12,13,16,18,23,31", "0-39,42,107"), "seeds and ranges, such as 7,20-29")

// knownFailure says in which way the advice for a seed is known to be wrong. The seed has to pass all other checks.
type knownFailure struct{ tooMany, tooFew string }

var knownFailures = map[int]knownFailure{
	11:  {tooMany: "11 workers miss the goal so narrowly that they sometimes meet it, and the planner advises 14 or 15"},
	32:  {tooMany: "the planner lets each burst grow with the traffic, but this scenario's additional jobs arrive independently"},
	107: {tooFew: "on local and beside a limit, the advised 7 workers have a p99 wait between 2 and 8 s, and the goal is 3 s"},
}

func chosenSeeds(t *testing.T) (all []int) {
	for part := range strings.SplitSeq(*seeds, ",") {
		from, to, _ := strings.Cut(part, "-")
		first, err1 := strconv.Atoi(from)
		last, err2 := strconv.Atoi(cmp.Or(to, from))
		if err := errors.Join(err1, err2); err != nil {
			t.Fatalf("-seeds %s: %v", *seeds, err)
		}
		for seed := first; seed <= last; seed++ {
			all = append(all, seed)
		}
	}
	return all
}

func TestFollowingTheAdviceMeetsTheGoal(t *testing.T) {
	t.Parallel()
	bubble.Slow(t)
	var all, confident atomic.Int32
	t.Cleanup(func() {
		if all.Load() >= 5 && 5*confident.Load() < 4*all.Load() {
			t.Errorf("%d of %d answers are confident, want four of five", confident.Load(), all.Load())
		}
	})
	for _, seed := range chosenSeeds(t) {
		bubble.Run(t, strconv.Itoa(seed), func(t *testing.T) {
			if all.Add(1); follow(t, newScenario(seed, 3, 5, 10, 10, 16), knownFailures[seed]) {
				confident.Add(1)
			}
		})
	}
}

// follow asks the planner, and checks its answer if that is confident.
func follow(t *testing.T, s *scenario, known knownFailure) (confident bool) {
	story := path.Base(t.Name()) + " " + s.String()
	defer func() { t.Log(story) }()
	report, trace := ask(t, s)
	if report == nil {
		story += "; too little history"
		return false
	}
	p := report.Replay
	story += fmt.Sprintf("; measured %.1fs, replayed %.1fs, outages %.0f", p.Today.Measured, p.Today.Replayed, periodsOf(trace))
	if strings.HasPrefix(report.Doubt, "Don't rely") || trace.Missing != "" {
		story += "; not confident. " + report.Doubt
		return false
	}
	if found := len(trace.Outages) > 0; found != (s.trouble != "") {
		t.Errorf("the outages are %+v, but the trouble was %q", trace.Outages, s.trouble)
	}
	try := func(workers int) time.Duration {
		wait := longWait(t, s, workers)
		story += fmt.Sprintf("; %d workers: %s", workers, wait)
		return wait
	}
	tolerance := max(s.goal/4, time.Second)
	if p.Workers == 0 {
		if story += "; no number is enough"; try(2*(p.Useful/s.slots+1)) < s.goal-tolerance {
			t.Error("the goal can be met after all")
		}
		return true
	}
	if p.WorkerSlots != s.slots || (p.Needed+s.slots-1)/s.slots != p.Workers {
		t.Errorf("%d slots don't come to %d workers of %d", p.Needed, p.Workers, p.WorkerSlots)
	}
	if wait := try(p.Workers); wait > s.goal+tolerance {
		if known.tooFew == "" || wait.Seconds() >= p.Today.Measured {
			t.Error("the advised workers miss the goal")
		}
		story += "; too few workers. " + known.tooFew
	}
	// If this many are enough, the advice is more than a quarter and more than one worker above them.
	if fewer := min(p.Workers-2, int(math.Ceil(float64(p.Workers)/1.25))-1); fewer > 0 && try(fewer) <= s.goal {
		if known.tooMany == "" {
			t.Error("far fewer workers meet the goal")
		}
		story += "; too many workers. " + known.tooMany
	}
	return true
}

// ask does what `bridge size --live` does. It returns nil if too little history is left.
func ask(t *testing.T, s *scenario) (*planner.Report, *replay.Trace) {
	l := newLane(t, s)
	defer l.runToday()()
	measured, err := ops.Measure(t.Context(), l.store, nil, waybill.DefaultLane)
	if err != nil {
		t.Fatal(err)
	}
	source := planner.FromLane(t.Context(), l.store, waybill.DefaultLane, measured, time.Time{}, time.Time{})
	req := planner.Request{Question: source.Question(), Growth: float64(s.growth)}
	req.Wait = s.goal
	report, err := planner.Answer(t.Context(), source, req)
	if errors.Is(err, replay.ErrExplained) {
		return nil, nil
	}
	trace, readErr := source.Traffic(t.Context())
	if err := errors.Join(err, readErr); err != nil {
		t.Fatal(err)
	}
	return report, trace
}

func periodsOf(trace *replay.Trace) (periods []replay.Period) {
	for _, outage := range trace.Outages {
		periods = append(periods, outage.Period)
	}
	return periods
}
