package load

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/flow/share"
)

// Every worker declares all of these receivers, so it keeps as many slots spare as it ever does.
const busy, other, idle = "busy", "other", "idle"

var receivers = []string{busy, other, idle}

const (
	forever = 24 * time.Hour
	ownKey  = "*" // gives each job a key of its own
)

// sleeper is a job of a scenario, and its payload.
type sleeper struct {
	N   int
	Key string
	Run time.Duration

	to     string
	at     time.Duration
	figure Figure // that its wait counts towards, if any
}

// Kind is the name of the job in Asynq and River.
func (sleeper) Kind() string { return "sleeper" }

// Scenario is some traffic and the workers that get it.
type Scenario struct {
	Name, Title    string
	Workers, Slots int
	Keyed, OwnLane bool // of the busy receiver
	Hangs          bool
	RelayInEach    bool // instead of one relay for each lane
	Processes      bool // instead of goroutines

	jobs []sleeper // by their time
}

// Scenarios returns the scenarios of Waits. The seed decides when jobs arrive and how long they take.
func Scenarios(seed uint64) []Scenario {
	const s, ms = time.Second, time.Millisecond
	t := traffic{rand.New(rand.NewPCG(seed, 1))}
	return []Scenario{
		{Name: "hotkey", Title: "one key has 8 jobs of 4 s a second", Workers: 7, Slots: 10, Keyed: true, jobs: merge(
			t.stream(sleeper{to: busy, Key: "hot", Run: 4 * s, figure: BusyP99}, 8, 18*s),
			t.stream(sleeper{to: busy, Key: ownKey, Run: 200 * ms, figure: OthersP99}, 1, 18*s),
		)},
		{Name: "lanes", Title: "bursts of mail beside another lane's 8 exports", Workers: 4, Slots: 10, OwnLane: true, jobs: merge(
			t.bursts(sleeper{to: busy, Run: 20 * s, figure: BusyP99}, 8, 0, 0),
			t.bursts(sleeper{to: other, Run: 1500 * ms, figure: OthersP99}, 22, 0.1, s, 6*s, 11*s, 16*s),
		)},
		{Name: "burst10", Title: "bursts of 30 jobs of 3 s", Workers: 4, Slots: 10, jobs: merge(
			t.bursts(sleeper{to: busy, Run: 3 * s, figure: BusyP99}, 30, 0.1, 0, 8*s, 16*s),
		)},
		{Name: "burst4", Title: "bursts of 40 jobs of 1.3 s", Workers: 7, Slots: 4, jobs: merge(
			// Small workers only keep a slot for receivers that they have run lately.
			t.bursts(sleeper{to: other, Run: 500 * ms}, 28, 0, 0),
			t.bursts(sleeper{to: busy, Run: 1300 * ms, figure: BusyP99}, 40, 0, 2*s, 9*s, 16*s),
		)},
		{Name: "mix", Title: "jobs of 4 s beside jobs of 50 ms", Workers: 4, Slots: 10, jobs: merge(
			t.stream(sleeper{to: busy, Run: 4 * s, figure: BusyP99}, 5, 20*s),
			t.stream(sleeper{to: other, Run: 50 * ms, figure: OthersP99}, 6, 20*s),
		)},
		{Name: "hang", Title: "a healthy receiver beside one that hangs", Workers: 3, Slots: 10, Hangs: true, jobs: merge(
			t.bursts(sleeper{to: busy, Run: forever}, 60, 0, 0),
			t.stream(sleeper{to: busy, Run: forever}, 2, 15*s),
			t.stream(sleeper{to: other, at: s, Run: 100 * ms, figure: OthersP99}, 4, 14*s),
		)},
	}
}

type traffic struct{ *rand.Rand }

// bursts returns n jobs for each of the times. Their run times vary by up to the fraction spread.
func (t traffic) bursts(like sleeper, n int, spread float64, times ...time.Duration) (jobs []sleeper) {
	for _, at := range slices.Repeat(times, n) {
		j := like
		j.at, j.Run = at, time.Duration(float64(j.Run)*(1+spread*(2*t.Float64()-1)))
		jobs = append(jobs, j)
	}
	return jobs
}

// stream returns jobs that arrive at random times.
func (t traffic) stream(like sleeper, perSecond int, length time.Duration) []sleeper {
	times := make([]time.Duration, perSecond*int(length.Seconds()))
	for i := range times {
		times[i] = like.at + time.Duration(t.Int64N(int64(length)))
	}
	return t.bursts(like, 1, 0.5, times...)
}

func merge(parts ...[]sleeper) []sleeper {
	jobs := slices.Concat(parts...)
	slices.SortStableFunc(jobs, func(a, b sleeper) int { return cmp.Compare(a.at, b.at) })
	for i := range jobs {
		if jobs[i].N = i; jobs[i].Key == ownKey {
			jobs[i].Key = fmt.Sprint(i)
		}
	}
	return jobs
}

// Calculated returns the p99 waits in a queue that loses no time. It is first in, first out, except that jobs pass those
// of a receiver or key that already has its share of all the slots.
func (s Scenario) Calculated() Sample {
	all, most := s.Workers*s.Slots, s.Workers*(s.Slots-share.Spare(s.Slots, len(receivers)))
	if s.Keyed {
		most = min(s.Workers*share.Most(s.Slots-1), share.UsualRows(all, 0))
	}
	starts := map[int]time.Duration{}
	for now := time.Duration(0); len(starts) < len(s.jobs); {
		next, running, held := time.Duration(math.MaxInt64), 0, map[string]int{}
		hold := func(j sleeper) {
			next, running = min(next, starts[j.N]+j.Run), running+1
			held[j.to+j.Key]++
		}
		for n, start := range starts {
			if start+s.jobs[n].Run > now {
				hold(s.jobs[n])
			}
		}
		for _, j := range s.jobs {
			if _, started := starts[j.N]; j.at > now {
				next = min(next, j.at)
			} else if !started && running < all && held[j.to+j.Key] < most {
				starts[j.N] = now
				hold(j)
			}
		}
		now = next
	}
	return s.longWaits(func(j sleeper) time.Duration { return starts[j.N] - j.at })
}

// longWaits rounds the rank of each p99 up, so with fewer than 100 jobs it is the longest wait.
func (s Scenario) longWaits(waitOf func(sleeper) time.Duration) Sample {
	waits := map[Figure][]time.Duration{}
	for _, j := range s.jobs {
		if j.figure != "" {
			waits[j.figure] = append(waits[j.figure], max(0, waitOf(j)))
		}
	}
	sample := Sample{}
	for figure, all := range waits {
		slices.Sort(all)
		sample[figure] = all[len(all)-1-len(all)/100].Seconds() * 1000
	}
	return sample
}
