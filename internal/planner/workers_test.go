package planner

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/sizing"
)

// For an hour, 4.5 runs of 8 s arrive each second, which keeps 36 slots busy.
func TestAReplayAnswersInWorkers(t *testing.T) {
	t.Parallel()
	type answer struct{ workers, size, slots int }
	three := Workers{Receivers: 3, Processes: 2}
	for name, c := range map[string]struct {
		running, asked Workers
		sizes          []int
		slots          int
		oneKey         bool
		want           answer
	}{
		"each worker keeps two slots free": {running: three, asked: three, sizes: []int{10, 10}, want: answer{5, 10, 46}},
		"the most common size counts":      {running: three, asked: three, sizes: []int{20, 4, 20}, want: answer{2, 20, 40}},
		"Asynq keeps none":                 {sizes: []int{12, 12}, want: answer{3, 12, 36}},
		"a key gets three quarters":        {sizes: []int{50}, oneKey: true, want: answer{1, 50, 48}},
		"no worker is running":             {want: answer{4, 10, 36}},
		"a size is given":                  {asked: three, slots: 16, want: answer{6, 8, 42}},
		"many workers are given":           {asked: Workers{Receivers: 3, Processes: 18}, want: answer{5, 10, 54}},
	} {
		tr := &replay.Trace{Length: hour, Receivers: make([]replay.Receiver, 1), WorkerSlots: c.sizes}
		for i := range int(4.5 * hour) {
			if tr.Jobs = append(tr.Jobs, replay.Job{Due: float64(i) / 4.5, Run: 7.99}); c.oneKey {
				tr.Jobs[i].Key = 1
			}
		}
		q := Question{Load: sizing.NewLoad(0), Workers: c.asked, Wait: 5 * time.Second}
		q.processesGiven = c.asked != c.running
		for _, size := range c.sizes {
			q.Running += size
		}
		q.Load.Workers = max(q.Running, c.slots)
		p, err := newReplay(q, tr, 1, c.running)
		if err != nil {
			t.Fatal(name, err)
		}
		if got := (answer{p.Workers, p.WorkerSlots, p.Needed}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

// The receivers keep about 36 slots busy, and the key about 30.
func TestAnAnswerAllowsForTheSharesOfReceiversAndKeys(t *testing.T) {
	t.Parallel()
	busyKey := func(n int, _ *rand.Rand) replay.Job {
		if n%25 == 0 {
			return replay.Job{Run: 4.02, Key: int32(n)}
		}
		return replay.Job{Run: 4.02, Key: 1}
	}
	busyReceiver := func(n int, _ *rand.Rand) replay.Job {
		if n%50 == 0 {
			return replay.Job{Run: 0.1, Receiver: 1}
		}
		return replay.Job{Run: 8.02}
	}
	anyReceiver := func(_ int, random *rand.Rand) replay.Job {
		return replay.Job{Run: 8.02, Receiver: int32(random.IntN(3))}
	}
	for name, c := range map[string]struct {
		job              func(n int, random *rand.Rand) replay.Job
		rate             float64
		receivers, slots int
		want             string
	}{
		"one busy receiver":       {busyReceiver, 4.5, 3, 10, "Run 5 workers"},
		"three busy receivers":    {anyReceiver, 4.5, 3, 10, "Run 4 workers"},
		"a busy key":              {busyKey, 8, 1, 10, "Run 4 workers"},
		"a key in larger workers": {busyKey, 8, 1, 25, "Run 2 workers"},
		"a key in a single one":   {busyKey, 8, 1, 50, "Run 1 worker"},
	} {
		tr := &replay.Trace{Length: 120, Receivers: make([]replay.Receiver, c.receivers), WorkerSlots: []int{c.slots}}
		random := rand.New(rand.NewPCG(1, 2))
		for at := 0.0; at < tr.Length; at += random.ExpFloat64() / c.rate {
			job := c.job(len(tr.Jobs)+1, random)
			job.Due = at
			tr.Jobs = append(tr.Jobs, job)
		}
		q := Question{Load: sizing.NewLoad(0), Workers: Workers{Receivers: c.receivers}, Wait: 5 * time.Second}
		if got := replayOf(t, tr, q).Paragraphs()[0][0]; !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestEnoughSmallWorkersMeetAShortGoal(t *testing.T) {
	t.Parallel()
	for _, key := range []int32{0, 1} {
		tr := &replay.Trace{Length: 120, Receivers: make([]replay.Receiver, 1)}
		random := rand.New(rand.NewPCG(1, 2))
		for at := 0.0; at < tr.Length; at += random.ExpFloat64() / 4.5 {
			tr.Jobs = append(tr.Jobs, replay.Job{Due: at, Run: 8.02, Key: key})
		}
		q := Question{Load: sizing.NewLoad(0), Workers: Workers{Receivers: 3}, Wait: time.Second}
		if got := replayOf(t, tr, q).Replay.Workers; got < 6 || got > 7 {
			t.Errorf("key %d: got %d workers, want 6 or 7", key, got)
		}
	}
}
