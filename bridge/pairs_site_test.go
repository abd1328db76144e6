package bridge_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/worker"
)

// site runs a program through a trouble. Its application, relay and worker are separate processes, so that the relay
// keeps what it has learned when the worker stops.
type site struct {
	pairCase
	quota int

	t       *testing.T
	ctx     context.Context
	began   time.Time
	path    string
	queue   *sharedQueue
	app     store.Store
	running sync.WaitGroup

	mu        sync.Mutex
	processes []*siteProcess
	log       siteLog
	requests  map[int]int // by the number of their quotaWindow
}

const firstKey = "key0"

// simulate returns what the application has fired, and what its receiver has seen.
func simulate(t *testing.T, c pairCase, load traffic) (log siteLog) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		s := &site{
			pairCase: c, t: t, ctx: ctx, path: filepath.Join(t.TempDir(), "site.db"), queue: newSharedQueue(),
			quota: load.quota, requests: map[int]int{},
			began: time.Now().Add(5 * time.Second), // by then, the relay has subscribed
		}
		defer s.running.Wait()
		defer stop()
		s.app = s.open(!c.subscribes)
		s.running.Go(func() { s.runRelay(waybill.DefaultLane) })
		if c.shares {
			s.startRival()
		}
		s.running.Go(s.superviseWorker)
		s.running.Go(func() { s.causeTrouble(load) })
		s.running.Go(func() { s.fireSteadily(load) })
		s.sleepUntil(c.afterwards().to)
		for end := s.now() + load.every + leeway; s.now() < end && !s.hasDelivered(c.afterwards()); {
			time.Sleep(time.Second)
		}
		stop()
		s.running.Wait()
		log = s.log
	})
	if c.shares {
		checkSharedBound(t, c, log)
	}
	if *showCalls {
		t.Logf("the calls with the trouble %q:%s", c.trouble.name, log)
	}
	return log
}

func (s *site) now() time.Duration { return time.Since(s.began) }

func (s *site) sleepUntil(at time.Duration) bool { return clock.Sleep(s.ctx, at-s.now()) }

func (s *site) check(err error) {
	s.t.Helper()
	if err != nil && s.ctx.Err() == nil {
		s.t.Errorf("at %s: %v", s.now(), err)
	}
}

func (s *site) hasDelivered(fired period) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.firedIn(fired).slowerThan(forever) == 0
}

func (s *site) open(withReceiver bool) *sqlite.Store {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[job](reg, "job")
	switch one := func(ctx context.Context, j job) error { return s.receive(ctx, []job{j}) }; {
	case !withReceiver:
	case s.many:
		waybill.OnMany(reg, "work", s.receive, s.options())
	case s.inTx:
		waybill.OnTx(reg, "work", func(ctx context.Context, _ *sql.Tx, j job) error { return one(ctx, j) }, s.options())
	default:
		waybill.On(reg, "work", one, s.options())
	}
	if withReceiver && s.shares {
		flow := &waybill.Flow{SharedRate: "crm", Limit: waybill.Limit{Rate: s.options().Flow.Limit.Rate}}
		reg.Add(waybill.Receiver{Key: "rival", Event: "rival", Run: s.receiveAsRival, Options: waybill.Options{Lane: "rival", Flow: flow}})
	}
	return sqlitetest.File(s.t, s.path, reg, sqlite.Options{NotifyInterval: requestTime})
}

func (s *site) runRelay(lane string) {
	p := s.newProcess(s.open(true))
	r, err := relay.New(relay.Config{Store: p, Backend: s.queue, Lane: lane, Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		err = r.Run(p.alive)
	}
	s.check(err)
}

// superviseWorker restarts the worker a second after each crash.
func (s *site) superviseWorker() {
	if s.trouble.stopsWorker {
		s.runWorker(s.trouble.during().from)
		s.sleepUntil(s.trouble.during().to)
	}
	for s.ctx.Err() == nil {
		s.runWorker(forever)
		clock.Sleep(s.ctx, time.Second)
	}
}

// runWorker returns when the worker was killed, or has shut down in an orderly way at the given time.
func (s *site) runWorker(until time.Duration) {
	p := s.newProcess(s.open(true))
	w, err := worker.New(worker.Config{
		Store: p, Backend: s.queue, Lanes: []string{waybill.DefaultLane}, Slots: pairSlots, Quarantine: s.quarantine,
		Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		s.check(err)
		return
	}
	s.running.Go(func() {
		defer p.kill()
		ctx, cancel := context.WithTimeout(p.alive, until-s.now())
		defer cancel()
		if err := w.Run(ctx); p.alive.Err() == nil {
			s.check(err)
		}
	})
	<-p.alive.Done()
}

func (s *site) fireSteadily(load traffic) {
	fired := 0
	for at := time.Duration(0); s.sleepUntil(at); at += load.every {
		var events []*firedEvent
		for ; float64(fired) < load.perSecond*(at+load.every).Seconds(); fired++ {
			events = append(events, &firedEvent{key: fmt.Sprint("key", fired%s.keys)})
		}
		s.fire(events...)
	}
}

// causeTrouble fires the trouble's own events. At its end, an operator retries whatever has failed for good.
func (s *site) causeTrouble(load traffic) {
	tr := s.trouble
	s.sleepUntil(tr.during().from)
	if tr.burst > 0 {
		events := make([]*firedEvent, int(load.spare*tr.burst.Seconds()))
		for i := range events {
			events[i] = &firedEvent{key: firstKey, inBurst: true}
		}
		s.fire(events...)
	}
	for range tr.badEvents {
		s.fire(&firedEvent{key: firstKey, bad: true})
		clock.Sleep(s.ctx, tr.lasts/time.Duration(tr.badEvents))
	}
	s.sleepUntil(tr.during().to + pairTimeout + time.Second) // for the outcomes of the last bad runs
	_, _, err := ops.Retry(s.ctx, s.app, store.Filter{Status: waybill.Failed, Limit: 1000}, operator)
	s.check(err)
}

func (s *site) fire(events ...*firedEvent) {
	if len(events) == 0 {
		return
	}
	var jobs []any
	s.mu.Lock()
	for _, e := range events {
		e.at = s.now()
		jobs = append(jobs, job{Key: e.key, Number: len(s.log.events)})
		s.log.events = append(s.log.events, e)
	}
	s.mu.Unlock()
	_, err := s.app.FireAll(s.ctx, jobs...)
	s.check(err)
}

// receive is the receiver. Its calls have one job, unless the program uses OnMany.
func (s *site) receive(ctx context.Context, jobs []job) (err error) {
	start := s.now()
	s.mu.Lock()
	events := make([]*firedEvent, len(jobs))
	for i, j := range jobs {
		events[i] = s.log.events[j.Number]
	}
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.log.calls = append(s.log.calls, loggedCall{period{start, s.now()}, jobs, err, processFrom(ctx).alive.Err() != nil})
	}()

	tr := s.trouble
	isAffected := func(e *firedEvent) bool { return e.bad || (tr.badEvents == 0 && !tr.limitsRate) }
	if tr.answer != nil && tr.during().contains(start) && slices.ContainsFunc(events, isAffected) {
		return tr.answer(ctx)
	}
	ready, snoozed := s.snoozeNew(events)
	if len(ready) > 0 && tr.limitsRate && tr.during().contains(start) && s.exceedsQuota(start) {
		return tr.answer(ctx)
	}
	if len(ready) > 0 && !clock.Sleep(ctx, s.callTime(len(ready))) {
		return ctx.Err()
	}
	if processFrom(ctx).alive.Err() != nil {
		return errKilled
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range ready {
		if e.doneAt == 0 {
			e.doneAt = s.now()
		}
	}
	if s.many {
		return waybill.Except(ctx, snoozed)
	}
	return snoozed[0]
}

// exceedsQuota counts a request to the destination, and reports whether it is one too many.
func (s *site) exceedsQuota(at time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	window := int((at - s.trouble.during().from) / quotaWindow)
	s.requests[window]++
	return s.requests[window] > s.quota
}

// snoozeNew snoozes the events that the receiver sees for the first time, if the program does that.
func (s *site) snoozeNew(events []*firedEvent) (ready []*firedEvent, snoozed map[int]error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	snoozed = map[int]error{}
	for i, e := range events {
		if s.snoozes && !e.seen {
			snoozed[i] = waybill.Snooze(pairSnooze)
		} else {
			ready = append(ready, e)
		}
		e.seen = true
	}
	return ready, snoozed
}
