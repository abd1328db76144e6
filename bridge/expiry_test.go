package bridge_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/test/advice"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/sizing"
	"github.com/waybill-go/waybill/store"
)

// mailer is a program whose work can expire.
type mailer struct {
	*testing.T
	db  *stores.Database
	reg *waybill.Registry
	st  store.Store
}

func newMailer(t *testing.T, db *stores.Database) *mailer {
	return &mailer{T: t, db: db, reg: waybill.NewRegistry("shop")}
}

func (m *mailer) ok(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

// on declares a receiver, and returns the count of its successes. The payload says how a run ends.
func (m *mailer) on(key, event string, takes time.Duration, options waybill.Options) *atomic.Int64 {
	var sent atomic.Int64
	m.reg.Add(waybill.Receiver{Key: key, Event: event, Options: options, Run: func(ctx context.Context, d *waybill.Delivery) error {
		switch string(d.Event.Payload) {
		case `"refuse"`:
			return errors.New("535 wrong password")
		case `"fail"`:
			time.Sleep(takes)
			return waybill.Permanent(errors.New("no such address"))
		case `"cancel"`:
			return waybill.Cancel(nil)
		case `"hang"`:
			return lasts(ctx, time.Hour)
		}
		time.Sleep(takes)
		sent.Add(1)
		return nil
	}})
	return &sent
}

func (m *mailer) run(queue backend.TaskBackend, slots int) (stop func()) {
	if m.st == nil {
		m.st = m.db.Open(m.reg)
	}
	ctx, cancel := context.WithCancel(m.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := bridge.Run(ctx, m.st, queue, bridge.Options{Slots: slots, Logger: slog.New(slog.DiscardHandler)}); err != nil {
			m.Error(err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	m.Cleanup(stop)
	time.Sleep(2 * time.Second)
	return stop
}

func mail(name, end string) waybill.Event {
	return waybill.Event{Name: name, Payload: fmt.Appendf(nil, "%q", end)}
}

func (m *mailer) fire(n int, event any) []int64 {
	m.Helper()
	ids, err := m.st.FireAll(m.Context(), slices.Repeat([]any{event}, n)...)
	m.ok(err)
	return ids
}

func (m *mailer) fireEvery(gap, length time.Duration, event waybill.Event) {
	for range length / gap {
		m.fire(1, event)
		time.Sleep(gap)
	}
}

func (m *mailer) status() *ops.Report {
	m.Helper()
	report, err := ops.Status(m.Context(), m.st, nil)
	m.ok(err)
	return report
}

// plainQueue accepts any number of messages, as a queue server does, and hands each one out after a latency.
type plainQueue struct {
	messages chan waybill.Message
	latency  time.Duration
}

func newPlainQueue(latency time.Duration) plainQueue {
	return plainQueue{make(chan waybill.Message, 10_000), latency}
}

func (q plainQueue) Enqueue(_ context.Context, _ string, messages []waybill.Message) error {
	for _, message := range messages {
		q.messages <- message
	}
	return nil
}

func (q plainQueue) Consume(ctx context.Context, _ string, slots int, handle backend.Handler) error {
	var running sync.WaitGroup
	for range slots {
		running.Go(func() {
			for ctx.Err() == nil {
				select {
				case <-ctx.Done():
				case message := <-q.messages:
					time.Sleep(time.Until(message.ClaimedAt.Add(q.latency)))
					_ = handle(ctx, message)
				}
			}
		})
	}
	running.Wait()
	return nil
}

func TestExpiryCountsFromTheEventOnEveryWayIn(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		const expiry = 4 * time.Second
		m := newMailer(t, db)
		ordered := &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(string) string { return "ann" })}
		sent := map[string]*atomic.Int64{"tick": m.on("tick", "tick", 0, waybill.Options{ExpiresAfter: expiry})}
		for key, options := range map[string]waybill.Options{
			"plain":      {ExpiresAfter: expiry},
			"subscriber": {ExpiresAfter: expiry, Subscribe: true},
			"ordered":    {ExpiresAfter: expiry, Subscribe: true, Flow: ordered},
			"brief":      {ExpiresAfter: expiry, Subscribe: true, Delay: time.Second},
			"delayed":    {ExpiresAfter: expiry, Subscribe: true, Delay: 71 * time.Second},
			"patient":    {ExpiresAfter: time.Hour, Subscribe: true},
			"lasting":    {Subscribe: true},
		} {
			sent[key] = m.on(key, "code", 0, options)
		}
		waybill.Every(m.reg, "tick", "* * * * *", func(time.Time) waybill.Event { return mail("tick", "") })
		expect := func(when, want string) {
			t.Helper()
			time.Sleep(3 * time.Second)
			got := map[string]int64{}
			for key, n := range sent {
				if n := n.Swap(0); n > 0 {
					got[key] = n
				}
			}
			if fmt.Sprint(got) != "map["+want+"]" {
				t.Errorf("%s: sent %v, want %s", when, got, want)
			}
		}
		m.run(local.New(), 10)()

		m.fire(1, mail("code", ""))
		_, err := db.Open(waybill.NewRegistry("shop")).FireAll(t.Context(), mail("code", ""))
		m.ok(err)
		db.Exec(`INSERT INTO #incoming (name, payload, inserted_at) VALUES ('code', '""', ` + db.Time(time.Now()) + `)`)
		time.Sleep(70 * time.Second)
		m.run(local.New(), 10)
		expect("after the outage", "delayed:3 lasting:3 patient:3")
		if n := db.Count("history WHERE outcome = 'cancelled' AND taken_at IS NULL"); n != 13 {
			t.Errorf("%d deliveries expired without reaching a worker, want 13", n)
		}

		_, err = m.st.Retry(t.Context(), store.Filter{Status: waybill.Cancelled})
		m.ok(err)
		_, err = m.st.Replay(t.Context(), "plain", store.EventFilter{})
		m.ok(err)
		expect("after a retry and a replay", "brief:3 ordered:3 plain:3 subscriber:3 tick:1")

		db.Exec(`INSERT INTO #incoming (name, payload, occurred_at, due_at, inserted_at)
			VALUES ('code', '""', '1990-01-01', '1990-01-01', ` + db.Time(time.Now().Add(time.Hour)) + `)`)
		expect("a new row with other times", "brief:1 delayed:1 lasting:1 ordered:1 patient:1 plain:1 subscriber:1")
	}, stores.Options{Shared: true})
}

// refusesAcks is the store of a relay that may not write the history.
type refusesAcks struct{ store.Store }

func (refusesAcks) Ack(context.Context, []store.Ack) ([]store.AckResult, error) {
	return nil, errors.New("permission denied")
}

// jointQueue is in the store's database, as River can be.
type jointQueue struct{ plainQueue }

func (q jointQueue) EnqueueTx(ctx context.Context, _ any, queue string, messages []waybill.Message) error {
	return q.Enqueue(ctx, queue, messages)
}

func TestExpiredRowsAreOnlyEnqueuedIfTheRelayCannotCancelThem(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ joint, refused bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		bubble.Run(t, fmt.Sprintf("%+v", c), func(t *testing.T) {
			m, queue := newMailer(t, stores.SQLite(t)), newPlainQueue(0)
			m.on("code", "code", 0, waybill.Options{ExpiresAfter: time.Minute})
			m.st = m.db.Open(m.reg)
			m.fire(2, mail("code", ""))
			time.Sleep(time.Minute)
			m.fire(1, mail("code", ""))
			config, expired := relay.Config{Store: m.st, Backend: queue, Logger: slog.New(slog.DiscardHandler)}, 2
			if c.joint {
				config.Backend = jointQueue{queue}
			}
			if c.refused {
				config.Store, expired = refusesAcks{m.st}, 0
			}
			r, err := relay.New(config)
			m.ok(err)
			_, err = r.Once(t.Context(), 0)
			m.ok(err)
			if got := int(m.status().Receivers[0].ExpiredLastHour); got != expired || len(queue.messages) != 3-expired {
				t.Errorf("%d expired and %d enqueued, want %d and the rest", got, len(queue.messages), expired)
			}
		})
	}
}

func TestLimitGoesToWorkThatWillNotExpire(t *testing.T) {
	t.Parallel()
	two := waybill.Limit{Rate: 2, Per: time.Second}
	oneKey := waybill.KeyOf(func(string) string { return "ann" })
	for name, c := range map[string]struct {
		flow         waybill.Flow
		gap, latency time.Duration
		newsletters  int
		least, most  int64 // in 30 seconds
	}{
		"busy lane":           {waybill.Flow{Limit: two}, time.Second, 0, 600, 20, 62},
		"busy lane, overload": {waybill.Flow{Key: oneKey, PerKey: two}, time.Second / 5, 0, 600, 15, 62},
		"overload":            {waybill.Flow{Limit: two}, time.Second / 5, 300 * time.Millisecond, 0, 56, 62},
		"slow queue, ordered": {waybill.Flow{Key: oneKey, Ordered: true}, time.Second / 2, 2 * time.Second, 0, 13, 15},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			bubble.Slow(t)
			m := newMailer(t, stores.SQLite(t))
			codes := m.on("code", "code", 0, waybill.Options{ExpiresAfter: 20 * time.Second, Flow: &c.flow})
			news := m.on("news", "news", time.Second, waybill.Options{})
			m.run(newPlainQueue(c.latency), 6)
			m.fire(c.newsletters, mail("news", ""))
			m.fireEvery(c.gap, time.Minute, mail("code", ""))
			synctest.Wait() // or a run at this very moment could count, as well as one at the end
			codes.Store(0)
			news.Store(0)
			m.fireEvery(c.gap, 30*time.Second, mail("code", ""))
			synctest.Wait()
			t.Logf("%d codes and %d newsletters", codes.Load(), news.Load())
			if n := codes.Load(); n < c.least || n > c.most || (c.newsletters > 0 && news.Load() < 140) {
				t.Errorf("want %d to %d codes, and busy slots", c.least, c.most)
			}
		})
	}
}

func TestFirstBurstOfBulkWorkLetsNothingExpire(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		slots          int
		takes, latency time.Duration
		leastNews      int64
	}{
		"few slots":  {4, time.Second, 0, 75}, // the worker keeps one slot free for the codes
		"many slots": {250, 23 * time.Second, 0, 240},
		"quick runs": {4, time.Millisecond, 0, 240},
		"slow queue": {20, time.Second, time.Second, 200},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			bubble.Slow(t)
			m := newMailer(t, stores.SQLite(t))
			limited := &waybill.Flow{Limit: waybill.Limit{Rate: 2, Per: time.Second}}
			codes := m.on("code", "code", 0, waybill.Options{ExpiresAfter: 20 * time.Second, Flow: limited})
			news := m.on("news", "news", c.takes, waybill.Options{})
			m.run(newPlainQueue(c.latency), c.slots)
			m.fire(240, mail("news", ""))
			time.Sleep(time.Second)
			m.fireEvery(time.Second, 5*time.Second, mail("code", ""))
			time.Sleep(20 * time.Second)
			if codes.Load() != 5 || news.Load() < c.leastNews {
				t.Errorf("sent %d of 5 codes, and %d newsletters, want %d", codes.Load(), news.Load(), c.leastNews)
			}
		})
	}
}

func TestNothingExpiresEarlyWithoutOverload(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		m := newMailer(t, stores.SQLite(t))
		limited := &waybill.Flow{Limit: waybill.Limit{Rate: 2, Per: time.Second, Burst: 1}}
		sent := m.on("code", "code", 0, waybill.Options{ExpiresAfter: 20 * time.Second, Flow: limited})
		m.run(newPlainQueue(0), 2)
		m.fire(40, mail("code", "")) // the last one has half a second to spare
		time.Sleep(25 * time.Second)
		if sent.Load() != 40 {
			t.Errorf("sent %d of 40", sent.Load())
		}
	})
}

func TestNothingExpiresEarlyOnceAnOverloadIsOver(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		m := newMailer(t, stores.SQLite(t))
		limited := &waybill.Flow{Limit: waybill.Limit{Rate: 1, Per: 2 * time.Second, Burst: 1}}
		sent := m.on("code", "code", 0, waybill.Options{ExpiresAfter: 20 * time.Second, Flow: limited})
		m.run(newPlainQueue(1500*time.Millisecond), 2)
		// Codes expire in the queue, so the relay learns to give up on those with less than 3 seconds left.
		m.fireEvery(time.Second/2, time.Minute, mail("code", ""))
		time.Sleep(90 * time.Second)
		sent.Store(0)
		m.fire(10, mail("code", "")) // the last one is enqueued with 2 seconds left
		time.Sleep(25 * time.Second)
		if sent.Load() != 10 {
			t.Errorf("sent %d of 10", sent.Load())
		}
	})
}

// changingQueue is a plainQueue whose latency a test can change.
type changingQueue struct {
	plainQueue
	wait *atomic.Int64
}

func newChangingQueue(latency time.Duration) changingQueue {
	q := changingQueue{newPlainQueue(0), new(atomic.Int64)}
	q.wait.Store(int64(latency))
	return q
}

func (q changingQueue) Consume(ctx context.Context, queue string, slots int, handle backend.Handler) error {
	return q.plainQueue.Consume(ctx, queue, slots, func(ctx context.Context, message waybill.Message) error {
		time.Sleep(time.Until(message.ClaimedAt.Add(time.Duration(q.wait.Load()))))
		return handle(ctx, message)
	})
}

func TestEarlyExpiryEndsWithItsCause(t *testing.T) {
	t.Parallel()
	code := mail("code", "")
	burst := func(m *mailer) { // it takes 18.5 of its 20 seconds
		m.fire(20, code)
		time.Sleep(20 * time.Second)
	}
	for name, trouble := range map[string]func(*mailer, changingQueue){
		"a worker restarts": func(m *mailer, q changingQueue) {
			m.fire(20, code)
			time.Sleep(10500 * time.Millisecond)
			q.wait.Store(int64(10 * time.Second))
			time.Sleep(9 * time.Second)
		},
		"the queue is slow": func(m *mailer, q changingQueue) {
			q.wait.Store(int64(6 * time.Second))
			m.fireEvery(time.Second/2, time.Minute, code)
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			m, queue := newMailer(t, stores.SQLite(t)), newChangingQueue(0)
			limited := &waybill.Flow{Limit: waybill.Limit{Rate: 1, Per: 975 * time.Millisecond, Burst: 1}}
			sent := m.on("code", "code", 0, waybill.Options{ExpiresAfter: 20 * time.Second, Flow: limited})
			m.run(queue, 2)
			trouble(m, queue)
			queue.wait.Store(0)
			time.Sleep(20 * time.Second)
			for n := range 6 {
				sent.Store(0)
				if burst(m); n > 0 && sent.Load() != 20 {
					t.Errorf("burst %d: sent %d of 20", n, sent.Load())
				}
			}
		})
	}
}

func TestCancellationsDoNotKeepEarlyExpiryAlive(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		m, queue := newMailer(t, stores.SQLite(t)), newChangingQueue(4*time.Second)
		limited := &waybill.Flow{Limit: waybill.Limit{Rate: 1, Per: time.Second, Burst: 1}}
		sent := m.on("code", "code", 0, waybill.Options{ExpiresAfter: 20 * time.Second, Flow: limited})
		m.run(queue, 2)
		m.fireEvery(time.Second, time.Minute, mail("code", ""))
		time.Sleep(20 * time.Second)
		queue.wait.Store(0)

		// These reach the relay with less time than its margin, so none of them is followed.
		late := func() {
			in, tx := m.db.Begin(m.st)
			_, err := in.FireAll(t.Context(), mail("code", ""))
			m.ok(err)
			_, err = tx.Exec(`UPDATE waybill_delivery SET due_at = due_at - 16000000`)
			m.ok(errors.Join(err, tx.Commit()))
			time.Sleep(5 * time.Second)
		}
		sent.Store(0)
		late()
		early := m.db.Count(`history WHERE error LIKE 'expired: it did not succeed within 16s after it became due, and was cancelled early%'`)
		untrue := m.db.Count(`history WHERE error LIKE '%within 20s%' AND ended_at < due_at + 20000000`)
		if sent.Load() != 0 || early == 0 || untrue > 0 {
			t.Errorf("sent %d, and %d errors say that it was cancelled after 16s, but %d claim the full time", sent.Load(), early, untrue)
		}
		for range 12 {
			late()
		}
		sent.Store(0)
		if late(); sent.Load() != 1 {
			t.Error("after a minute, the relay still cancels a delivery that has 4 seconds left")
		}
	})
}

func TestStatusReportsWorkThatKeepsExpiring(t *testing.T) {
	t.Parallel()
	const gap, length = 2 * time.Second, 4 * time.Minute
	code := mail("code", "")
	bursts := func(m *mailer) {
		for range length / time.Minute {
			m.fire(30, code)
			time.Sleep(time.Minute)
		}
	}
	for name, c := range map[string]struct {
		takes    time.Duration
		flow     *waybill.Flow
		incident func(m *mailer)
		want     string
	}{
		"too few slots": {takes: 6 * time.Second, want: "bridge --namespace waybill size --live", incident: func(m *mailer) {
			m.fireEvery(gap, length, code)
			lane, err := ops.Measure(m.Context(), m.st, nil, waybill.DefaultLane)
			m.ok(err)
			seen, in := sizing.Observe(lane.Running), *m.status().Receivers[0].InPerMinute
			if seen.Load.Run.Round(time.Second) != 6*time.Second || seen.Arrivals < 0.45 || seen.Arrivals > 0.55 || in < 27 || in > 33 {
				m.Errorf("the planner sees %.2f/s of %s, and the status %.0f/min", seen.Arrivals, seen.Load.Run, in)
			}
		}},
		"a limit": {
			flow: &waybill.Flow{Limit: waybill.Limit{Rate: 10, Per: time.Minute}}, want: "bridge --namespace waybill limit",
			incident: func(m *mailer) { m.fireEvery(gap, length, code) },
		},
		"a limit, between bursts": {
			flow: &waybill.Flow{Limit: waybill.Limit{Rate: 10, Per: time.Minute}}, want: "bridge --namespace waybill limit", incident: bursts,
		},
		"order, between bursts": {
			takes: 6 * time.Second, want: "more distinct keys", incident: bursts,
			flow: &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(string) string { return "ann" })},
		},
		"order": {
			takes: 6 * time.Second, want: "more distinct keys", incident: func(m *mailer) { m.fireEvery(gap, length, code) },
			flow: &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(string) string { return "ann" })},
		},
		"too few slots, between bursts": {takes: 6 * time.Second, want: "bridge --namespace waybill size --live", incident: bursts},
		"too few slots below a limit": {
			takes: 7 * time.Second, flow: &waybill.Flow{Limit: waybill.Limit{Rate: 100, Per: time.Second}}, want: "bridge --namespace waybill size --live",
			incident: func(m *mailer) { m.fireEvery(gap, length, code) },
		},
		"errors": {want: "535 wrong password", incident: func(m *mailer) { m.fireEvery(5*gap, length, mail("code", "refuse")) }},
		"a few": {incident: func(m *mailer) {
			for range 12 {
				m.fire(1, mail("code", "refuse"))
				m.fire(15, code)
				time.Sleep(20 * time.Second)
			}
		}},
		"after an outage": {incident: func(m *mailer) {
			_, err := m.st.Pause(m.Context(), store.PauseRequest{Lane: waybill.DefaultLane, For: length, By: "ann"})
			m.ok(err)
			m.fireEvery(gap, length+time.Minute, code)
		}},
		"cancelled by the receiver": {incident: func(m *mailer) { m.fireEvery(5*gap, length, mail("code", "cancel")) }},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			bubble.Slow(t)
			m := newMailer(t, stores.SQLite(t))
			m.on("code", "code", c.takes, waybill.Options{ExpiresAfter: 30 * time.Second, Flow: c.flow})
			m.run(local.New(), 1)
			reported := func() string {
				return fmt.Sprint(slices.DeleteFunc(m.status().Problems, func(p ops.Problem) bool { return p.Kind != "expiring" }))
			}
			c.incident(m)
			if got := reported(); !strings.Contains(advice.Plain(got), c.want) || (c.want == "") != (got == "[]") {
				t.Errorf("the status reports %s, want %q", got, c.want)
			}
			m.db.Advance(6 * time.Minute)
			if got := reported(); got != "[]" {
				t.Errorf("without new work, the status still reports %s", got)
			}
		})
	}
}

func TestBooksBalanceWithExpiriesAndCancels(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		ctx, m := t.Context(), newMailer(t, db)
		latest := &waybill.Flow{Ordered: true, Latest: true, Key: waybill.KeyOf(func(string) string { return "ann" })}
		m.on("code", "code", time.Second, waybill.Options{ExpiresAfter: 3 * time.Second, Backoff: waybill.Backoff{Base: time.Minute}})
		m.on("flash", "flash", 0, waybill.Options{ExpiresAfter: 400 * time.Millisecond})
		m.on("digest", "digest", 0, waybill.Options{Flow: latest, Delay: time.Second})
		time.Sleep(20 * time.Second)
		m.run(newPlainQueue(time.Second/2), 30)

		var want console.Traffic
		random := rand.New(rand.NewPCG(1, 2))
		fire := func(event any, ends *int64) store.Filter {
			n := 2 + random.Int64N(3)
			want.Arrived += n
			*ends += n
			ids := m.fire(int(n), event)
			time.Sleep(2500 * time.Millisecond)
			return store.Filter{Events: ids}
		}
		cancel := func(st store.Store, filter store.Filter, action ops.Action) {
			_, _, err := ops.Cancel(ctx, st, filter, action)
			m.ok(err)
		}
		later := waybill.Envelope{Event: mail("code", ""), DueAt: time.Now().Add(time.Hour)}
		ways := []func(){
			func() { fire(mail("code", ""), &want.Succeeded) },
			func() { fire(mail("code", "fail"), &want.Failed) },
			func() { cancel(m.st, fire(mail("code", "fail"), &want.Failed), ops.Action{Failed: true}) },
			func() { fire(mail("code", "refuse"), &want.Expired) }, // in the database
			func() { fire(mail("flash", ""), &want.Expired) },      // in the queue
			func() { fire(mail("code", "cancel"), &want.Cancelled) },
			func() { cancel(m.st, fire(mail("code", "hang"), &want.Cancelled), ops.Action{Running: true}) },
			func() { cancel(m.st, fire(later, &want.Cancelled), ops.Action{}) },
			func() {
				filter := fire(later, &want.Cancelled)
				in, tx := db.Begin(m.st)
				cancel(in, filter, ops.Action{})
				m.ok(tx.Commit())
			},
			func() {
				fire(mail("digest", ""), &want.Cancelled)
				want.Cancelled, want.Succeeded = want.Cancelled-1, want.Succeeded+1
			},
			func() { fire(later, new(int64)) },
		}
		for _, i := range random.Perm(len(ways)) {
			ways[i]()
		}
		time.Sleep(25 * time.Second)

		report := m.status()
		history, err := new(console.Histories).Read(ctx, report, "", time.Hour)
		m.ok(err)
		got := history.Total
		got.Errors = 0 // it counts attempts
		if got != want {
			t.Errorf("the chart has %+v, want %+v", got, want)
		}
		got.Expired, got.Cancelled = 0, 0
		for _, r := range report.Receivers {
			got.Expired, got.Cancelled = got.Expired+r.ExpiredLastHour, got.Cancelled+r.CancelledLastHour
		}
		if got.Arrived = got.Succeeded + got.Failed + got.Expired + got.Cancelled + report.Owed; got != want {
			t.Errorf("the status has %+v, want %+v", got, want)
		}
		flashes, err := new(console.Histories).RunTimes(ctx, report, "flash", time.Hour)
		m.ok(err)
		if flashes.Total.Run.Count > 0 {
			t.Errorf("expired deliveries have the run times %+v", flashes.Total.Run)
		}
	}, stores.Options{Shared: true})
}
