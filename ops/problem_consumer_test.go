package ops_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// team has the receivers crm and mail in one lane, and its own consumer with ten slots. It is also the relay's queue.
type team struct {
	*testBundle
	backend.TaskBackend
	messages chan waybill.Message
	discards atomic.Bool // another consumer takes the messages
}

type teamRun = func(context.Context, *waybill.Delivery) error

func endsAfter(length time.Duration, err error) teamRun {
	return func(ctx context.Context, _ *waybill.Delivery) error {
		clock.Sleep(ctx, length)
		return errors.Join(err, ctx.Err())
	}
}

func teamTest(t *testing.T, name string, crm teamRun, options waybill.Options, test func(m *team)) {
	t.Run(name, func(t *testing.T) {
		bubble.Slow(t)
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			reg := waybill.NewRegistry("shop")
			reg.Add(waybill.Receiver{Key: "crm", Event: "crm", Run: crm, Options: options})
			reg.Add(waybill.Receiver{Key: "mail", Event: "mail", Run: endsAfter(2*time.Second, nil)})
			test(&team{testBundle: &testBundle{T: t, Store: sqlitetest.Memory(t, reg)}, messages: make(chan waybill.Message, 10_000)})
		})
	})
}

func (m *team) Enqueue(_ context.Context, _ string, messages []waybill.Message) error {
	for _, message := range messages {
		if !m.discards.Load() {
			m.messages <- message
		}
	}
	return nil
}

func (m *team) Depth(context.Context, string) (backend.Depth, error) {
	return backend.Depth{Ready: new(len(m.messages))}, nil
}

func (m *team) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func (m *team) start(copies int, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(m.Context())
	var running sync.WaitGroup
	for range copies {
		running.Go(func() { _ = run(ctx) })
	}
	stop = func() { cancel(); running.Wait() }
	m.Cleanup(stop)
	return stop
}

func (m *team) startRelay() { m.startRelayOf(waybill.DefaultLane) }

func (m *team) startRelayOf(lane string) {
	st := sqlitetest.FewPolls(slowLookups{m.Store}, 3*time.Second)
	r, err := relay.New(relay.Config{Store: st, Backend: m, Lane: lane, Poll: 5 * time.Second, Logger: slog.New(slog.DiscardHandler)})
	m.must(err)
	m.start(1, r.Run)
}

// startWorker starts a worker that gets no messages without consume.
func (m *team) startWorker() (w *worker.Worker, stop func()) {
	w, err := worker.New(worker.Config{Store: m.Store, Unlimited: true, Drain: time.Second, Logger: slog.New(slog.DiscardHandler)})
	m.must(err)
	return w, m.start(1, w.Run)
}

func (m *team) consume(w *worker.Worker) (stop func()) {
	return m.start(10, func(ctx context.Context) error {
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case message := <-m.messages:
				_ = w.Deliver(ctx, message) // a consumer may drop the message
			}
		}
		return nil
	})
}

func (m *team) startAll() {
	m.startRelay()
	w, _ := m.startWorker()
	m.consume(w)
}

func (m *team) send(event string, n int) {
	for range n {
		_, err := m.FireNow(m.Context(), waybill.Event{Name: event, Payload: []byte(`{}`)})
		m.must(err)
	}
}

// watch passes the status's problems to check every 13 seconds, so that it meets each phase of the relay's timers.
func (m *team) watch(length time.Duration, check func(*testing.T, string, ...string), parts ...string) {
	m.Helper()
	for end := time.Now().Add(length); time.Now().Before(end) && !m.Failed(); time.Sleep(13 * time.Second) {
		check(m.T, m.problems(), parts...)
	}
}

var threeAtOnce = waybill.Options{Flow: &waybill.Flow{Limit: waybill.Limit{Concurrency: 3}}}

const getNothing = "aren't getting any messages"

func TestWorkersThatGetNothing(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		options          waybill.Options
		events           int
		discards, worked bool
		lasts            time.Duration
	}{
		"a backlog beyond the window":         {events: 265, lasts: time.Minute},
		"a receiver with a concurrency":       {options: threeAtOnce, events: 5, lasts: 14 * time.Minute},
		"one message that is sent repeatedly": {events: 1, discards: true, lasts: 4 * time.Minute},
		"after a deployment":                  {events: 1, worked: true, lasts: time.Minute},
	} {
		teamTest(t, name, endsAfter(0, nil), c.options, func(m *team) {
			m.startRelay()
			w, _ := m.startWorker()
			if c.worked {
				old, stopWorker := m.startWorker()
				stopConsumer := m.consume(old)
				m.send("crm", 1)
				time.Sleep(20 * time.Second)
				stopConsumer()
				stopWorker()
			}
			m.discards.Store(c.discards)
			m.send("crm", c.events)
			m.watch(100*time.Second, lacks, "late")
			time.Sleep(17 * time.Second)
			m.watch(c.lasts, contains, getNothing, `"waybill-default"`, "Redis database")
			equal(m, "problems", len(m.status().Problems), 1)

			m.discards.Store(false)
			m.consume(w)
			time.Sleep(time.Minute)
			equal(m, "problems after the repair", m.problems(), "")
		})
	}
}

func TestConnectedWorkersAreNotBlamed(t *testing.T) {
	t.Parallel()
	quick, none := endsAfter(0, nil), waybill.Options{}
	watch := func(m *team, length time.Duration) {
		m.watch(length, lacks, getNothing, "lost", "stuck", "occupying the slots")
	}
	teamTest(t, "busy with the team's own jobs", quick, threeAtOnce, func(m *team) {
		m.startRelay()
		w, _ := m.startWorker()
		stop := m.consume(w)
		m.send("crm", 1)
		time.Sleep(20 * time.Second)
		stop()
		m.send("crm", 5)
		m.watch(280*time.Second, lacks, "late")
		watch(m, 6*time.Minute)
		contains(m.T, m.problems(), "crm is late", "busy with your own jobs")
	})
	teamTest(t, "busy before a quiet lane's first message", quick, waybill.Options{Lane: "crm"}, func(m *team) {
		m.startRelay()
		m.startRelayOf("crm")
		w, _ := m.startWorker()
		stop := m.consume(w)
		m.send("crm", 1)
		time.Sleep(20 * time.Second)
		stop()
		m.send("crm", 1)
		m.send("mail", 1)
		watch(m, 3*time.Minute)
	})
	teamTest(t, "paused and resumed", quick, none, func(m *team) {
		m.pause(store.PauseRequest{Lane: "default", For: 3 * time.Minute})
		m.startAll()
		m.send("crm", 3)
		watch(m, 4*time.Minute)
	})
	slowRate := waybill.Options{Flow: &waybill.Flow{Limit: waybill.Limit{Rate: 1.0 / 200, Burst: 1}}}
	teamTest(t, "limited", quick, slowRate, func(m *team) {
		m.startAll()
		m.send("crm", 3)
		watch(m, 4*time.Minute)
	})
	teamTest(t, "its first runs are long", endsAfter(4*time.Minute, nil), none, func(m *team) {
		m.startAll()
		m.send("crm", 12)
		watch(m, 3*time.Minute)
	})
	teamTest(t, "every run snoozes", endsAfter(0, waybill.Snooze(70*time.Second)), none, func(m *team) {
		m.startAll()
		m.send("crm", 3)
		watch(m, 4*time.Minute)
	})
	teamTest(t, "a new worker finds a backlog", quick, none, func(m *team) {
		m.startRelay()
		m.send("crm", 3)
		time.Sleep(3 * time.Minute)
		w, _ := m.startWorker()
		watch(m, 20*time.Second)
		m.consume(w)
		watch(m, time.Minute)
	})
}

// trade fires one event for crm and some mails every 2 seconds.
func (m *team) trade(mails int) {
	m.start(1, func(ctx context.Context) error {
		for ok := true; ok; ok = clock.Sleep(ctx, 2*time.Second) {
			for _, name := range strings.Fields("crm" + strings.Repeat(" mail", mails)) {
				_, _ = m.FireNow(ctx, waybill.Event{Name: name, Payload: []byte(`{}`)}) // it fails when the test ends
			}
		}
		return nil
	})
}

func TestHangingReceiverGetsALimit(t *testing.T) {
	t.Parallel()
	down, none := errors.New("no answer"), waybill.Options{}
	check := func(m *team) {
		time.Sleep(155 * time.Second) // two minutes after the first run has failed
		m.watch(70*time.Second, contains, "`bridge --namespace waybill limit --concurrency 3 crm`")
	}
	hangs, unavailable := endsAfter(time.Hour, nil), endsAfter(30*time.Second, waybill.Unavailable(down))
	for name, crm := range map[string]teamRun{"no run ends": hangs, "timeouts": endsAfter(30*time.Second, down), "unavailable": unavailable} {
		teamTest(t, name, crm, none, func(m *team) {
			time.Sleep(40 * time.Second) // so that the first failure is in the next minute
			m.startAll()
			m.trade(1)
			check(m)
		})
	}
	teamTest(t, "runs that start together", unavailable, none, func(m *team) {
		m.startAll()
		m.send("crm", 100)
		m.trade(1)
		check(m)
	})
	teamTest(t, "in Waybill's worker", unavailable, none, func(m *team) {
		m.serve(10)
		m.trade(2)
		check(m)
	})
}

// The hanging receiver doesn't have a backlog and hasn't failed, so it has no problem of its own.
func TestWorkBehindHangingRunsIsReportedAsLate(t *testing.T) {
	t.Parallel()
	teamTest(t, "in a program's own consumer", endsAfter(time.Hour, nil), waybill.Options{Timeout: time.Hour}, func(m *team) {
		m.startAll()
		m.send("crm", 10)
		time.Sleep(10 * time.Second)
		m.send("mail", 1)
		time.Sleep(5*time.Minute + 5*time.Second)
		m.watch(70*time.Second, contains, "mail is late", "`bridge --namespace waybill running`")
	})
}

func TestLongRunsThatDoNoHarmGetNoLimit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		exports, mails int
		prepare        func(m *team)
	}{
		"nobody else waits":          {10, 0, (*team).startAll},
		"mail has the other slots":   {6, 60, (*team).startAll},
		"mail has the spare slot":    {9, 20, func(m *team) { m.serve(10) }},
		"mail has only just arrived": {10, 1, (*team).startAll},
		"mail is paused": {10, 0, func(m *team) {
			m.pause(store.PauseRequest{Lane: "default", Receiver: "mail", For: time.Hour})
			m.send("mail", 1)
			m.startAll()
		}},
	} {
		teamTest(t, name, endsAfter(4*time.Minute, nil), waybill.Options{}, func(m *team) {
			c.prepare(m)
			m.send("crm", c.exports)
			time.Sleep(130 * time.Second)
			m.send("mail", c.mails)
			m.watch(50*time.Second, lacks, "slots_held")
		})
	}
}

func TestRunsOfTheirUsualLengthDontHang(t *testing.T) {
	t.Parallel()
	teamTest(t, "exports", endsAfter(4*time.Minute, nil), waybill.Options{}, func(m *team) {
		m.startAll()
		m.send("crm", 1)
		time.Sleep(6 * time.Minute)
		m.send("crm", 10)
		time.Sleep(10 * time.Second)
		m.send("mail", 1)
		m.watch(3*time.Minute, lacks, "slots_held")
	})
}

func TestStatusWithoutDeclarationsPointsToTheUsersProgram(t *testing.T) {
	t.Parallel()
	statusTest(t, func(b *testBundle) {
		b.fire(1)
		b.minutes(1, processes()[2:], func() {})
		lacks(b.T, b.problems(), "start your own program")
		contains(b.T, b.program(waybill.NewRegistry("shop")).problems(), "no relay is running", "start your own program")
	})
}
