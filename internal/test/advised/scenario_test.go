package advised

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
)

// scenario is a lane with its traffic.
type scenario struct {
	features  []string
	receivers []receiver
	jobs      []job // by their time, including those that growth adds
	length    time.Duration
	growth    int
	goal      time.Duration

	workers, slots int  // today
	local          bool // each worker has its own relay and queue

	connect   func() (queue backend.TaskBackend, disconnect func()) // to a real queue; may be nil
	namespace string                                                // which separates the tests that share that queue

	trouble  trouble // only happens today
	from, to time.Duration
}

type receiver struct {
	weight    float64 // its part of the jobs
	run       time.Duration
	keys      int
	main      float64 // the part of its jobs that has the first key
	flow      waybill.Flow
	many      bool
	fails     float64 // the part of its jobs whose first run fails
	retention waybill.EventOptions
}

// job is the payload of an event.
type job struct {
	ID, Receiver int
	Key          string
	At, Run      time.Duration
	Fails        bool
}

type trouble string

const (
	unavailable trouble = "unavailable"
	failing     trouble = "failing"
	paused      trouble = "paused"
	noWorkers   trouble = "no workers"
)

// features change the first receiver, which has most of the work, or the whole scenario. busy is the number of slots
// that this receiver keeps busy on average.
var features = []struct {
	name string
	add  func(s *scenario, r *receiver, busy float64, random *rand.Rand)
}{
	{"idle receivers", func(s *scenario, _ *receiver, _ float64, _ *rand.Rand) {
		s.receivers = append(s.receivers, receiver{}, receiver{})
	}},
	{"dominant key", func(_ *scenario, r *receiver, _ float64, random *rand.Rand) {
		r.keys, r.main = 20, pick(random, 0.7, 1)
	}},
	{"OnMany", func(s *scenario, r *receiver, busy float64, random *rand.Rand) {
		r.many, r.keys, r.run = true, int(pick(random, 0.5, 1)*busy)+1, min(r.run, s.goal/3)
		s.growth = pick(random, 1, 3)
	}},
	{"outage", func(s *scenario, _ *receiver, _ float64, random *rand.Rand) {
		s.trouble = pick(random, unavailable, unavailable, failing, paused, noWorkers)
		s.from = s.length / 4
		s.to = s.from + 40*time.Second
	}},
	{"order", func(_ *scenario, r *receiver, busy float64, random *rand.Rand) {
		r.flow.Ordered, r.keys = true, int(pick(random, 10.0, 50)*busy)+1
	}},
	{"limit", func(_ *scenario, r *receiver, busy float64, random *rand.Rand) {
		room := pick(random, 1.5, 2.5) * busy
		r.flow.Limit = pick(random, waybill.Limit{Concurrency: int(room) + 1}, waybill.Limit{Rate: room / r.run.Seconds()})
	}},
	{"retries", func(_ *scenario, r *receiver, _ float64, random *rand.Rand) { r.fails = pick(random, 0.1, 0.3) }},
	{"local", func(s *scenario, _ *receiver, _ float64, _ *rand.Rand) { s.local = true }},
	{"retention", func(_ *scenario, r *receiver, _ float64, random *rand.Rand) {
		r.retention = pick(random, waybill.EventOptions{Delete: waybill.WhenSucceeded}, waybill.EventOptions{Keep: time.Hour})
	}},
	{"growth", func(s *scenario, _ *receiver, _ float64, random *rand.Rand) { s.growth = pick(random, 1, 2) }},
}

func pick[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

// newScenario gives the seeds one feature after the other, so that a few seeds cover them all. Half get a second one.
// The workers get one of the given sizes.
func newScenario(seed int, sizes ...int) *scenario {
	const jobs = 400
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	s := &scenario{
		slots: pick(random, sizes...), length: pick(random, 100*time.Second, 160*time.Second), growth: 1,
		goal: pick(random, 3*time.Second, 5*time.Second, 5*time.Second, 15*time.Second),
	}
	busy := min(30, float64(s.slots)*(1.5+2.5*random.Float64()))
	s.workers = int(math.Ceil(pick(random, 0.8, 1.2, 2) * busy / float64(s.slots)))
	for i, weight := range pick(random, []float64{1}, []float64{1}, []float64{0.7, 0.3}, []float64{0.6, 0.3, 0.1}) {
		run := time.Duration(busy * float64(s.length) / jobs)
		if i > 0 {
			run /= pick[time.Duration](random, 1, 10)
		}
		s.receivers = append(s.receivers, receiver{weight: weight, run: run})
	}
	chosen := []int{seed % len(features)}
	if random.IntN(2) == 0 {
		chosen = slices.Compact(append(chosen, random.IntN(len(features))))
	}
	for _, i := range chosen {
		s.features = append(s.features, features[i].name)
		features[i].add(s, &s.receivers[0], busy*s.receivers[0].weight, random)
	}
	if s.features[0] == "outage" { // chance alone can leave a kind out for a hundred seeds
		s.trouble = []trouble{paused, failing, noWorkers, unavailable}[seed/len(features)%4]
	}
	s.addJobs(s.growth*jobs, random)
	return s
}

// addJobs adds random arrivals. In half of the scenarios, a fifth of them come in two bursts.
func (s *scenario) addJobs(n int, random *rand.Rand) {
	inBursts, spread := pick(random, 0, 0.2), pick(random, 0.1, 0.6)
	for range n {
		j := job{At: time.Duration(random.Int64N(int64(s.length)))}
		if random.Float64() < inBursts {
			j.At = pick(random, s.length/8, s.length*3/4) + j.At/50
		}
		for rest := random.Float64(); rest > s.receivers[j.Receiver].weight; j.Receiver++ {
			rest -= s.receivers[j.Receiver].weight
		}
		r := s.receivers[j.Receiver]
		j.Run, j.Fails = time.Duration(float64(r.run)*(1+spread*(2*random.Float64()-1))), random.Float64() < r.fails
		if j.Key = "0"; r.keys > 0 && random.Float64() >= r.main {
			j.Key = fmt.Sprint(random.IntN(r.keys))
		}
		s.jobs = append(s.jobs, j)
	}
	slices.SortFunc(s.jobs, func(a, b job) int { return cmp.Compare(a.At, b.At) })
	for i := range s.jobs {
		s.jobs[i].ID = i
	}
}

func (s *scenario) String() string {
	return fmt.Sprintf("%q %s: %d receivers, runs of %s, growth %d, %d workers of %d, goal %s", s.features, s.trouble,
		len(s.receivers), s.receivers[0].run.Round(100*time.Millisecond), s.growth, s.workers, s.slots, s.goal)
}
