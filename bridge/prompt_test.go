package bridge_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/gated"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
)

// dealer offers each message to one worker after the other, beginning with the next in turn or always with the first.
type dealer struct {
	favours bool
	lanes   map[string]*dealtLane
}

type dealtLane struct {
	waiting chan waybill.Message
	hands   []chan waybill.Message // one for each worker
}

func (d dealer) deal(ctx context.Context, l *dealtLane) {
	for turn := 0; ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case message := <-l.waiting:
			if d.favours {
				turn = 0
			}
			for isDealt := false; !isDealt && ctx.Err() == nil; turn++ {
				select {
				case l.hands[turn%len(l.hands)] <- message:
					isDealt = true
				case <-time.After(time.Millisecond):
				}
			}
		}
	}
}

// hand is the queue of one worker.
type hand struct {
	dealer
	worker int
}

func (h hand) Enqueue(_ context.Context, queue string, messages []waybill.Message) error {
	for _, message := range messages {
		h.lanes[queue].waiting <- message
	}
	return nil
}

func (h hand) Consume(ctx context.Context, queue string, slots int, handle backend.Handler) error {
	return gated.Consume(ctx, h.lanes[queue].hands[h.worker], slots, handle)
}

func (h hand) Depth(_ context.Context, queue string) (backend.Depth, error) {
	return backend.Depth{Ready: new(len(h.lanes[queue].waiting) + 1)}, nil // one may be on offer
}

type promptJob struct {
	receiver, key string
	takes         time.Duration
	neglected     time.Duration // for how long a worker could have started it
}

// promptFleet knows which jobs wait, and where the others run.
type promptFleet struct {
	slots    int
	laneOf   map[string]string
	hasLanes bool
	hasKeys  bool

	mu       sync.Mutex
	jobs     []*promptJob
	waiting  []*promptJob
	running  [][]*promptJob // by worker
	messages int
}

func (f *promptFleet) registry(worker int) *waybill.Registry {
	type payload struct {
		N   int
		Key string
	}
	reg := waybill.NewRegistry("shop")
	for name, lane := range f.laneOf {
		options := waybill.Options{Lane: lane}
		if name == "a" && f.hasKeys {
			options.Flow = &waybill.Flow{Key: waybill.KeyOf(func(p payload) string { return p.Key })}
		}
		reg.Add(waybill.Receiver{Key: name, Event: name, Options: options, Run: func(ctx context.Context, d *waybill.Delivery) error {
			var p payload
			err := json.Unmarshal(d.Event.Payload, &p)
			f.mu.Lock()
			job := f.jobs[p.N]
			isJob := func(other *promptJob) bool { return other == job }
			f.waiting, f.running[worker] = slices.DeleteFunc(f.waiting, isJob), append(f.running[worker], job)
			f.mu.Unlock()
			clock.Sleep(ctx, job.takes)
			f.mu.Lock()
			defer f.mu.Unlock()
			f.running[worker] = slices.DeleteFunc(f.running[worker], isJob)
			return err
		}})
	}
	return reg
}

// couldStart follows docs/claims-and-slots.md, but assumes that every spare slot is needed for somebody else.
func (f *promptFleet) couldStart(job *promptJob) bool {
	return slices.ContainsFunc(f.running, func(runs []*promptJob) bool {
		spare := 0
		if f.hasLanes {
			spare++
		}
		if slices.ContainsFunc(runs, func(other *promptJob) bool { return other.receiver == job.receiver }) {
			switch {
			case f.hasKeys && f.slots >= 5:
				spare += 3
			case f.hasKeys || f.slots >= 8:
				spare += 2
			default:
				spare++
			}
		}
		return len(runs)+spare < f.slots
	})
}

// observe returns the job that has been neglected for longest. A receiver that one full worker has paused for a quarter
// of its runs' length can't start anywhere, even if another worker gets room in the meantime, so that time doesn't count.
func (f *promptFleet) observe(tick time.Duration, pauses []store.Pause) (worst promptJob) {
	f.mu.Lock()
	defer f.mu.Unlock()
	hasBacklog := map[string]bool{} // by lane
	for _, job := range f.waiting {
		if lane := f.laneOf[job.receiver]; hasBacklog[lane] || !f.couldStart(job) {
			hasBacklog[lane], job.neglected = true, 0
			continue
		}
		if !slices.ContainsFunc(pauses, func(p store.Pause) bool { return p.Receiver == job.receiver }) {
			job.neglected += tick
		}
		if job.neglected > worst.neglected {
			worst = *job
		}
	}
	return worst
}

// Unless another backlog is ahead of it, no due delivery waits for more than a moment while a worker could start it.
func TestAJobStartsWhenAnyWorkerHasRoom(t *testing.T) {
	t.Parallel()
	for seed := range soak.Size(3, 36) {
		queue := []string{"favouring", "in turn", "local"}[seed%3]
		t.Run(fmt.Sprint(seed, " ", queue), func(t *testing.T) {
			t.Parallel()
			options := stores.Options{Shared: true, RealPolling: true}
			stores.Each(t, func(t *testing.T, db *stores.Database) { playPrompt(t, db, seed, queue) }, options)
		})
	}
}

func playPrompt(t *testing.T, db *stores.Database, seed int, queue string) {
	// A full receiver with waiting messages may hold up its lane for a second, and then the worker has to read the lane.
	const tick, limit = 100 * time.Millisecond, 1600 * time.Millisecond
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	workers := 2 + random.IntN(2)
	f := &promptFleet{
		slots: []int{10, 4, 6, 12, 8}[seed%5], hasLanes: seed%4 >= 2, hasKeys: seed%2 == 0,
		laneOf: map[string]string{"a": "one", "b": "one", "c": "one"}, running: make([][]*promptJob, workers),
	}
	if f.hasLanes {
		f.laneOf["a"] = "two"
	}
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()

	producer, d := db.Open(f.registry(0)), dealer{queue == "favouring", map[string]*dealtLane{}}
	for _, name := range []string{"one", "two", waybill.DefaultLane} {
		l := &dealtLane{waiting: make(chan waybill.Message, 1000)}
		for range workers {
			l.hands = append(l.hands, make(chan waybill.Message))
		}
		d.lanes[producer.Info().Queue(name)] = l
		all.Go(func() { d.deal(ctx, l) })
	}
	options := bridge.Options{Slots: f.slots, Drain: time.Millisecond, Logger: slog.New(slog.DiscardHandler)}
	options.RelayHooks = relay.Hooks{Enqueued: func(_ string, n int, _ error) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.messages += n
	}}
	for i := range workers {
		st, q := db.Open(f.registry(i)), backend.TaskBackend(hand{d, i})
		if queue == "local" {
			q = local.New()
		}
		all.Go(func() {
			if err := bridge.Run(ctx, st, q, options); err != nil {
				t.Error(err)
			}
		})
	}
	time.Sleep(7 * time.Second) // a relay relies on its first count of the slots for five seconds

	fire := func(receiver, key string, n int, takes time.Duration) {
		var events []any
		f.mu.Lock()
		for range n {
			events = append(events, waybill.Event{Name: receiver, Payload: fmt.Appendf(nil, `{"N":%d,"Key":%q}`, len(f.jobs), key)})
			job := &promptJob{receiver: receiver, key: key, takes: takes/2 + time.Duration(random.Int64N(int64(takes)))}
			f.jobs, f.waiting = append(f.jobs, job), append(f.waiting, job)
		}
		f.mu.Unlock()
		if _, err := producer.FireAll(ctx, events...); err != nil {
			t.Fatal(err)
		}
	}
	var worst promptJob
	for step := range 120 {
		switch size := workers * f.slots; {
		case step%60 == 5:
			fire("a", "hot", size/3+random.IntN(size/2), 5*time.Second)
		case step%40 == 20:
			fire("b", "", 1+random.IntN(size/2), 2*time.Second)
		case step%15 == 0:
			fire([]string{"a", "b", "c"}[random.IntN(3)], fmt.Sprint(step), 1, 200*time.Millisecond)
		}
		time.Sleep(tick)
		pauses, err := producer.Pauses(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if job := f.observe(tick, pauses); job.neglected > worst.neglected {
			worst = job
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	t.Logf("%d jobs, %d messages, and the worst was %s", len(f.jobs), f.messages, worst.neglected)
	if worst.neglected > limit {
		t.Errorf("a job of %s with the key %q waited for %s although a worker had room", worst.receiver, worst.key, worst.neglected)
	}
}
