package advised

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/worker"
)

var (
	quiet   = slog.New(slog.DiscardHandler)
	errDown = errors.New("the destination is down")
)

// lane is one run of a scenario, in a database of its own.
type lane struct {
	*scenario
	t     *testing.T
	store *sqlite.Store
	queue sharedQueue
	began time.Time

	mu    sync.Mutex
	down  error                 // what the first receiver returns
	waits map[int]time.Duration // until each job's first run
	ran   map[int]bool
	done  map[int]bool
}

func newLane(t *testing.T, s *scenario) *lane {
	l := &lane{
		scenario: s, t: t, queue: make(sharedQueue, 10*len(s.jobs)),
		waits: map[int]time.Duration{}, ran: map[int]bool{}, done: map[int]bool{},
	}
	reg := waybill.NewRegistry("shop")
	l.declare(reg)
	l.store = sqlitetest.Memory(t, reg, sqlite.Options{NotifyInterval: time.Hour, Namespace: s.namespace})
	return l
}

// event gives each receiver a type of its own, because the type decides who receives an event.
type event[T any] struct{ job }

func (l *lane) declare(reg *waybill.Registry) {
	for i, declare := range []func(*lane, *waybill.Registry, int){
		declare[[0]bool], declare[[1]bool], declare[[2]bool], declare[[3]bool], declare[[4]bool],
	}[:len(l.receivers)] {
		declare(l, reg, i)
	}
}

func declare[T any](l *lane, reg *waybill.Registry, i int) {
	r, name := l.receivers[i], fmt.Sprint("r", i)
	waybill.Declare[event[T]](reg, name, r.retention)
	var options waybill.Options
	if r.keys > 0 {
		r.flow.Key = waybill.KeyOf(func(e event[T]) string { return e.Key })
	}
	if r.keys > 0 || r.flow.Limit != (waybill.Limit{}) {
		options.Flow = &r.flow
	}
	if !r.many {
		waybill.On(reg, name, func(_ context.Context, e event[T]) error { return l.call(e.job) }, options)
		return
	}
	waybill.OnMany(reg, name, func(_ context.Context, events []event[T]) error {
		var jobs []job
		for _, e := range events {
			jobs = append(jobs, e.job)
		}
		return l.call(jobs...)
	}, options)
}

// call is the work of every receiver. The first job decides how it goes.
func (l *lane) call(jobs ...job) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, j := range jobs {
		if _, known := l.waits[j.ID]; !known {
			l.waits[j.ID] = time.Since(l.began) - j.At
		}
	}
	run := jobs[0].Run
	switch {
	case l.down != nil && jobs[0].Receiver == 0:
		run, err = 10*time.Millisecond, l.down
	case jobs[0].Fails && !l.ran[jobs[0].ID]:
		l.ran[jobs[0].ID], err = true, errors.New("bad luck")
	}
	l.mu.Unlock()
	time.Sleep(run)
	l.mu.Lock()
	for _, j := range jobs {
		if err == nil {
			l.done[j.ID] = true
		}
	}
	return err
}

// start starts workers and their relays.
func (l *lane) start(workers int) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	run := func(role interface{ Run(context.Context) error }, err error) {
		l.must(err)
		running.Go(func() { l.must(role.Run(ctx)) })
	}
	disconnects := map[int]func(){}
	for i := range workers {
		var queue backend.TaskBackend = l.queue
		if l.local {
			queue = local.New()
		} else if l.connect != nil {
			queue, disconnects[i] = l.connect()
		}
		id := fmt.Sprintf("host-%d-%d:1", time.Now().Unix(), i)
		run(worker.New(worker.Config{Store: l.store, Backend: queue, Slots: l.slots, ID: id, Logger: quiet}))
		if l.local || i == 0 {
			run(relay.New(relay.Config{Store: l.store, Backend: queue, ID: id, Logger: quiet}))
		}
	}
	return func() {
		cancel()
		running.Wait()
		for _, disconnect := range disconnects {
			disconnect()
		}
	}
}

// fire sends every step-th job at its time, and returns how many that were.
func (l *lane) fire(step int) (fired int) {
	for i := 0; i < len(l.jobs); i += step {
		j := l.jobs[i]
		time.Sleep(j.At - time.Since(l.began))
		payload, err := json.Marshal(j)
		l.must(err)
		_, err = l.store.FireAll(l.t.Context(), waybill.Event{Name: fmt.Sprint("r", j.Receiver), Payload: payload})
		l.must(err)
		fired++
	}
	return fired
}

// begin gives the processes time to find each other.
func (l *lane) begin() {
	time.Sleep(2 * time.Second)
	l.began = time.Now()
}

// await waits until a count of the lane has reached n, or until a time has passed.
func (l *lane) await(n int, count func() int, most time.Duration) {
	for end := time.Now().Add(most); time.Now().Before(end); time.Sleep(time.Second) {
		l.mu.Lock()
		reached := count() >= n
		l.mu.Unlock()
		if reached {
			return
		}
	}
}

// runToday runs the traffic before any growth, with the scenario's workers and its trouble.
func (l *lane) runToday() (stop func()) {
	stop = l.start(l.workers)
	l.begin()
	var fired int
	var firing sync.WaitGroup
	firing.Go(func() { fired = l.fire(l.growth) })
	setDown := func(err error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.down = err
	}
	lasts := func() { time.Sleep(l.to - time.Since(l.began)) }
	switch time.Sleep(l.from); l.trouble {
	case unavailable, failing:
		setDown(map[trouble]error{unavailable: waybill.Unavailable(errDown), failing: errDown}[l.trouble])
		lasts()
		setDown(nil)
	case paused:
		_, err := l.store.Pause(l.t.Context(), store.PauseRequest{Lane: waybill.DefaultLane, Receiver: "r0", By: "ada"})
		l.must(err)
		lasts()
		_, err = l.store.Resume(l.t.Context(), waybill.DefaultLane, "r0")
		l.must(err)
	case noWorkers:
		stop()
		lasts()
		stop = l.start(l.workers)
	}
	firing.Wait()
	l.await(fired, func() int { return len(l.done) }, 5*time.Minute)
	time.Sleep(time.Second) // for the last outcomes
	return stop
}

// longWait runs all the traffic without trouble, and returns the p99 wait. It cuts waits off at twice the goal or more.
func longWait(t *testing.T, s *scenario, workers int) time.Duration {
	l := newLane(t, s)
	defer l.start(workers)()
	l.begin()
	l.await(l.fire(1), func() int { return len(l.waits) }, 2*s.goal)
	l.mu.Lock()
	defer l.mu.Unlock()
	var waits []time.Duration
	for _, j := range s.jobs {
		wait, started := l.waits[j.ID]
		if !started {
			wait = time.Since(l.began) - j.At
		}
		waits = append(waits, wait)
	}
	slices.Sort(waits)
	return waits[int(math.Ceil(0.99*float64(len(waits))))-1].Round(10 * time.Millisecond)
}

func (l *lane) must(err error) {
	if l.t.Helper(); err != nil {
		l.t.Error(err)
	}
}
