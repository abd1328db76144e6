package replay

import (
	"slices"
	"testing"
)

// Two workers have a backlog of runs of 8 s, and another receiver gets a short run every 10 s, which pauses the first one.
func TestAnAnswerAssumesTheWorstOfAPauseButAComparisonDoesNot(t *testing.T) {
	t.Parallel()
	trace := &Trace{Length: 100, Receivers: make([]Receiver, 2)}
	for i := range 50 {
		trace.Jobs = append(trace.Jobs, Job{Due: 0.8 * float64(i), Run: 8, delivery: int64(i)})
		if i%12 == 0 {
			trace.Jobs = append(trace.Jobs, Job{Due: 0.8*float64(i) + 0.1, Run: 0.1, Receiver: 1, delivery: int64(-1 - i)})
		}
	}
	slots := Slots{All: 10, Processes: 2, Receivers: 2}
	best := trace.Demand(1, 0)
	best.atBest = true
	least, most := best.Waits(slots, 0.99).Long, trace.Demand(1, 0).Waits(slots, 0.99).Long
	if most < least+1 {
		t.Errorf("the p99 wait is %g s at best and %g s at worst, want at least a second more", least, most)
	}
	for job, start := range best.starts(slots) {
		for i := range trace.Jobs {
			if trace.Jobs[i].delivery == job.delivery {
				trace.Jobs[i].Waited = start - job.Due
			}
		}
	}
	if c := trace.Compare(slots, 0.99, 0); c.Measured != least || c.Replayed != least {
		t.Errorf("got %+v, want both waits to be %g s", c, least)
	}
}

func TestReleasedJobsStayAheadOfTheBacklogInTheDatabase(t *testing.T) {
	t.Parallel()
	q := newQueue(1)
	for job := range int32(7) {
		q.add(0, job)
	}
	q.sendBack(0, 2, 5)
	var order []int32
	for job, _, _ := q.first(0); job >= 0; job, _, _ = q.first(0) {
		order = append(order, job)
		q.remove(0)
	}
	if want := []int32{2, 3, 4, 0, 1, 5, 6}; !slices.Equal(order, want) {
		t.Errorf("the order is %v, want %v", order, want)
	}
}
