package advised

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/base/runtimes"
	"github.com/waybill-go/waybill/internal/flow/share"
	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/sizing"
)

// steadyLoad has random arrivals, which go to the first few receivers.
type steadyLoad struct {
	rate            float64
	run             time.Duration
	receivers, busy int
}

func steadyLoads() (all []steadyLoad) {
	for _, l := range []steadyLoad{
		{rate: 10, run: time.Second}, {rate: 26, run: time.Second}, {rate: 50, run: time.Second},
		{rate: 150, run: 200 * time.Millisecond}, {rate: 500, run: 12 * time.Millisecond}, {rate: 500, run: 200 * time.Millisecond},
	} {
		for _, mix := range [][2]int{{1, 1}, {2, 1}, {3, 1}, {3, 3}, {4, 2}, {5, 1}, {5, 5}} {
			l.receivers, l.busy = mix[0], mix[1]
			all = append(all, l)
		}
	}
	return all
}

// The team only tells the planner its arrivals and its run time, and starts enough workers of the default size.
func TestTheDefaultAnswerKeepsUp(t *testing.T) {
	t.Parallel()
	bubble.Slow(t)
	sample := []steadyLoad{{10, time.Second, 2, 1}, {26, time.Second, 3, 1}, {50, time.Second, 5, 1}}
	for _, l := range soak.Size(sample, steadyLoads()) {
		bubble.Run(t, fmt.Sprintf("%g runs of %s for %d of %d receivers", l.rate, l.run, l.busy, l.receivers), func(t *testing.T) {
			q := planner.Question{Load: sizing.NewLoad(0), Workers: planner.Workers{Receivers: share.SeveralReceivers}}
			q.Load.Arrivals, q.Load.Run = l.rate, l.run
			report, err := planner.Answer(t.Context(), planner.Source{}, planner.Request{Question: q})
			if err != nil {
				t.Fatal(err)
			}
			if slots, err := sizing.Slots(q.Load, 0); slots != report.Slots {
				t.Errorf("package sizing advises %d slots, and the planner %d: %v", slots, report.Slots, err)
			}
			s := l.scenario()
			workers := (report.Slots + s.slots - 1) / s.slots
			wait := longWait(t, s, workers)
			if t.Logf("%d slots, %d workers, p99 wait %s", report.Slots, workers, wait); wait > s.goal {
				t.Error("the advised workers fall behind")
			}
		})
	}
}

// scenario lasts long enough for workers that are 4% too slow to miss its goal, unless that takes over 15,000 runs.
func (l steadyLoad) scenario() *scenario {
	s := &scenario{
		receivers: make([]receiver, l.receivers), slots: share.DefaultSlots, goal: 2 * time.Second,
		length: min(90*time.Second, time.Duration(15_000/l.rate)*time.Second),
	}
	random, runs := rand.New(rand.NewPCG(1, 2)), runtimes.New(1, l.run.Seconds(), 1)
	for at := time.Duration(0); at < s.length; at += time.Duration(random.ExpFloat64() / l.rate * float64(time.Second)) {
		s.jobs = append(s.jobs, job{ID: len(s.jobs), Receiver: random.IntN(l.busy), At: at, Run: runs.Next(1)})
	}
	return s
}
