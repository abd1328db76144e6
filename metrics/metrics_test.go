package metrics_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/metrics"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var now = time.Date(2026, 12, 1, 9, 0, 0, 0, time.UTC)

// testStore has fixed counts and pauses, and an empty store for the rest.
type testStore struct {
	*sqlite.Store
	counts []store.Count
	pauses []store.Pause
	err    error
	reads  int
	takes  time.Duration // for the counts
}

func (s *testStore) Now(context.Context) (time.Time, error)        { return now, nil }
func (s *testStore) Pauses(context.Context) ([]store.Pause, error) { return s.pauses, nil }
func (s *testStore) Counts(ctx context.Context) ([]store.Count, error) {
	s.reads++
	select {
	case <-time.After(s.takes):
		return s.counts, s.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

type testQueue struct {
	backend.TaskBackend
	depth func(queue string) (backend.Depth, error)
}

func (q testQueue) Depth(_ context.Context, queue string) (backend.Depth, error) {
	return q.depth(queue)
}

func setup(t *testing.T) *testStore {
	t.Helper()
	reg := waybill.NewRegistry("shop")
	run := func(context.Context, *waybill.Delivery) error { return nil }
	reg.Add(waybill.Receiver{Key: "mail.receipt", Event: "order.placed", Run: run, Options: waybill.Options{Lane: "mail"}})
	reg.Add(waybill.Receiver{Key: "audit", Event: "*", Run: run})
	if err := reg.Err(); err != nil {
		t.Fatal(err)
	}
	return &testStore{Store: sqlitetest.Memory(t, reg, sqlite.Options{Namespace: "shop"})}
}

func check(t *testing.T, c *metrics.Collector, want string, names ...string) {
	t.Helper()
	if err := testutil.CollectAndCompare(c, strings.NewReader(want), names...); err != nil {
		t.Error(err)
	}
}

func TestRelayHooks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := metrics.New(metrics.Config{Store: setup(t)})
		hooks := c.RelayHooks("mail", "default")
		hooks.Polled("mail", 7, time.Millisecond, nil)
		hooks.Polled("mail", 0, time.Millisecond, errors.New("no answer"))
		hooks.Enqueued("mail", 5, errors.New("full"))
		hooks.Released("mail", 2)
		hooks.Failed("mail", store.Claimed{})
		hooks.Windowed("mail", store.QueueState{Size: 100, Waiting: 40, Drain: 12.5, Stalled: true, Fallback: "no answer"})
		hooks.Listening("mail", store.ErrNoNotifications)
		check(t, c, `
# HELP waybill_claimed_total Deliveries that the relay claimed.
# TYPE waybill_claimed_total counter
waybill_claimed_total{lane="default"} 0
waybill_claimed_total{lane="mail"} 7
# HELP waybill_poll_errors_total Polls that failed because of the database or the queue.
# TYPE waybill_poll_errors_total counter
waybill_poll_errors_total{lane="default"} 0
waybill_poll_errors_total{lane="mail"} 1
# HELP waybill_enqueued_total Messages that the queue accepted.
# TYPE waybill_enqueued_total counter
waybill_enqueued_total{lane="default"} 0
waybill_enqueued_total{lane="mail"} 5
# HELP waybill_window_drain_per_second This relay's messages that workers take per second.
# TYPE waybill_window_drain_per_second gauge
waybill_window_drain_per_second{lane="mail"} 12.5
# HELP waybill_relay_notified 1 while the relay gets notifications, 0 while it only polls.
# TYPE waybill_relay_notified gauge
waybill_relay_notified{lane="mail"} 0
# HELP waybill_relay_fallback 1 while the relay sends messages to the fallback queue.
# TYPE waybill_relay_fallback gauge
waybill_relay_fallback{lane="mail"} 1
`, "waybill_claimed_total", "waybill_poll_errors_total", "waybill_enqueued_total", "waybill_window_drain_per_second", "waybill_relay_notified", "waybill_relay_fallback")
		hooks.Windowed("mail", store.QueueState{Size: 100})
		if n := testutil.CollectAndCount(c, "waybill_window_drain_per_second"); n != 0 {
			t.Errorf("an unknown drain rate has %d samples, want 0", n)
		}
	})
}

func TestWorkerHooks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := metrics.New(metrics.Config{Store: setup(t)})
		hooks := c.WorkerHooks()
		mail := &waybill.Delivery{Receiver: "mail.receipt", DueAt: now, ClaimedAt: now.Add(2 * time.Second)}
		removed := &waybill.Delivery{Receiver: "removed"}
		hooks.Taken(mail, 2*time.Second)
		hooks.Refused(waybill.Taken{Refusal: waybill.RefusedReclaimed}, 3*time.Second)
		hooks.Ran(mail, time.Second, nil)
		hooks.Ran(mail, time.Second, errors.New("busy"))
		hooks.Extended(mail, errors.New("no answer"))
		hooks.Acked(mail, store.Ack{Status: waybill.Succeeded})
		hooks.Acked(mail, store.Ack{Status: waybill.Pending})
		hooks.Acked(mail, store.Ack{Status: waybill.Pending, Deferred: true})
		hooks.Acked(mail, store.Ack{Status: waybill.Cancelled, Deferred: true})
		hooks.Acked(removed, store.Ack{Status: waybill.Failed})
		hooks.Lost(mail)
		check(t, c, `
# HELP waybill_attempts_total Recorded outcomes: succeeded, failed, retried, deferred, cancelled or expired.
# TYPE waybill_attempts_total counter
waybill_attempts_total{lane="",outcome="failed",receiver="undeclared"} 1
waybill_attempts_total{lane="default",outcome="deferred",receiver="audit"} 0
waybill_attempts_total{lane="default",outcome="failed",receiver="audit"} 0
waybill_attempts_total{lane="default",outcome="retried",receiver="audit"} 0
waybill_attempts_total{lane="default",outcome="succeeded",receiver="audit"} 0
waybill_attempts_total{lane="mail",outcome="deferred",receiver="mail.receipt"} 1
waybill_attempts_total{lane="mail",outcome="expired",receiver="mail.receipt"} 1
waybill_attempts_total{lane="mail",outcome="failed",receiver="mail.receipt"} 0
waybill_attempts_total{lane="mail",outcome="retried",receiver="mail.receipt"} 1
waybill_attempts_total{lane="mail",outcome="succeeded",receiver="mail.receipt"} 1
# HELP waybill_refused_seconds_total Time that refused messages occupied the worker's slots.
# TYPE waybill_refused_seconds_total counter
waybill_refused_seconds_total{reason="reclaimed"} 3
`, "waybill_attempts_total", "waybill_refused_seconds_total")
		if n := testutil.CollectAndCount(c, "waybill_delivery_seconds"); n != 1 {
			t.Errorf("the successful run has %d series of delivery_seconds, want 1", n)
		}
	})
}

func TestBacklog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st := setup(t)
		st.counts = []store.Count{
			{Receiver: "mail.receipt", Status: waybill.Pending, Rows: 10, Later: 3, Retrying: 2, OwedSince: now.Add(-time.Minute)},
			{Receiver: "mail.receipt", Status: waybill.Failed, Rows: 2, Newest: now.Add(-time.Hour)},
			{Receiver: "removed.one", Status: waybill.Pending, Rows: 1, OwedSince: now.Add(-time.Second)},
			{Receiver: "removed.two", Status: waybill.Pending, Rows: 4, OwedSince: now.Add(-2 * time.Second)},
		}
		st.pauses = []store.Pause{{Lane: "default", Receiver: "audit"}, {Lane: "default"}}
		ready, wait := 6, 5*time.Second
		queue := testQueue{depth: func(queue string) (backend.Depth, error) {
			if queue == "shop-mail" {
				return backend.Depth{Ready: &ready, Oldest: &wait}, nil
			}
			return backend.Depth{}, errors.New("no answer")
		}}
		c := metrics.New(metrics.Config{Store: st, Backlog: true, Queue: queue, Logger: slog.New(slog.DiscardHandler)})
		check(t, c, `
# HELP waybill_database_up 1 while this process can read the database.
# TYPE waybill_database_up gauge
waybill_database_up 1
# HELP waybill_deliveries Deliveries as in bridge status: waiting, scheduled, running, retrying and failed. Estimated in a large backlog.
# TYPE waybill_deliveries gauge
waybill_deliveries{lane="",receiver="undeclared",state="failed"} 0
waybill_deliveries{lane="",receiver="undeclared",state="retrying"} 0
waybill_deliveries{lane="",receiver="undeclared",state="running"} 0
waybill_deliveries{lane="",receiver="undeclared",state="scheduled"} 0
waybill_deliveries{lane="",receiver="undeclared",state="waiting"} 5
waybill_deliveries{lane="default",receiver="audit",state="failed"} 0
waybill_deliveries{lane="default",receiver="audit",state="retrying"} 0
waybill_deliveries{lane="default",receiver="audit",state="running"} 0
waybill_deliveries{lane="default",receiver="audit",state="scheduled"} 0
waybill_deliveries{lane="default",receiver="audit",state="waiting"} 0
waybill_deliveries{lane="mail",receiver="mail.receipt",state="failed"} 2
waybill_deliveries{lane="mail",receiver="mail.receipt",state="retrying"} 2
waybill_deliveries{lane="mail",receiver="mail.receipt",state="running"} 0
waybill_deliveries{lane="mail",receiver="mail.receipt",state="scheduled"} 1
waybill_deliveries{lane="mail",receiver="mail.receipt",state="waiting"} 7
# HELP waybill_oldest_seconds Time since the oldest delivery first became due; 0 if there is none.
# TYPE waybill_oldest_seconds gauge
waybill_oldest_seconds{lane="",receiver="undeclared"} 2
waybill_oldest_seconds{lane="default",receiver="audit"} 0
waybill_oldest_seconds{lane="mail",receiver="mail.receipt"} 60
# HELP waybill_paused 1 for each pause. An empty receiver means the whole lane.
# TYPE waybill_paused gauge
waybill_paused{lane="default",receiver=""} 1
waybill_paused{lane="default",receiver="audit"} 1
# HELP waybill_problems Deliveries affected by each problem of bridge status; can be 0.
# TYPE waybill_problems gauge
waybill_problems{kind="failed",lane="mail",receiver="mail.receipt"} 2
# HELP waybill_queue_messages Messages in the queue, ready or running. Asynq, River and RabbitMQ only report ready ones.
# TYPE waybill_queue_messages gauge
waybill_queue_messages{lane="mail",state="ready"} 6
# HELP waybill_queue_oldest_seconds How long the queue's next message has waited.
# TYPE waybill_queue_oldest_seconds gauge
waybill_queue_oldest_seconds{lane="mail"} 5
# HELP waybill_ready Due deliveries waiting for a free slot, except paused, blocked or limited ones.
# TYPE waybill_ready gauge
waybill_ready{lane="",receiver="undeclared"} 0
waybill_ready{lane="default",receiver="audit"} 0
waybill_ready{lane="mail",receiver="mail.receipt"} 7
`, "waybill_database_up", "waybill_deliveries", "waybill_oldest_seconds", "waybill_paused", "waybill_problems", "waybill_queue_messages",
			"waybill_queue_oldest_seconds", "waybill_ready")
		if st.reads != 1 {
			t.Errorf("two scrapes read the store %d times, want 1", st.reads)
		}
	})
}

// Workers also report the backlog while no relay runs, because nothing else would report that.
func TestWorkersReplaceTheRelay(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, running := range []bool{false, true} {
			st := setup(t)
			if running {
				if err := st.Heartbeat(t.Context(), store.Process{ID: "relay", Kind: "relay", StartedAt: now}); err != nil {
					t.Fatal(err)
				}
			}
			c := metrics.New(metrics.Config{Store: st})
			if reports := testutil.CollectAndCount(c, "waybill_ready") > 0; reports == running {
				t.Errorf("a relay runs: %t; the worker reports the backlog: %t", running, reports)
			}
		}
	})
}

func TestGaugesStayWhileAReadIsSlowOrFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		st := setup(t)
		c := metrics.New(metrics.Config{Store: st, Backlog: true, Logger: slog.New(slog.DiscardHandler)})
		scrape := func(ready, up int) {
			t.Helper()
			began := time.Now()
			check(t, c, fmt.Sprintf(`
# HELP waybill_database_up 1 while this process can read the database.
# TYPE waybill_database_up gauge
waybill_database_up %d
# HELP waybill_ready Due deliveries waiting for a free slot, except paused, blocked or limited ones.
# TYPE waybill_ready gauge
waybill_ready{lane="default",receiver="audit"} %d
waybill_ready{lane="mail",receiver="mail.receipt"} 0
`, up, ready), "waybill_database_up", "waybill_ready")
			if took := time.Since(began); took > 5*time.Second {
				t.Errorf("a scrape took %s", took)
			}
		}
		owe := func(rows int64) { st.counts = []store.Count{{Receiver: "audit", Status: waybill.Pending, Rows: rows}} }
		owe(7)
		scrape(7, 1)

		time.Sleep(time.Minute)
		owe(2_000_000)
		st.takes = 30 * time.Second
		scrape(7, 1)
		scrape(7, 1)
		time.Sleep(time.Minute)
		scrape(2_000_000, 1)

		time.Sleep(time.Hour)
		st.takes, st.err = 0, errors.New("no answer")
		scrape(2_000_000, 0)
		if st.reads != 3 {
			t.Errorf("%d reads, want 3", st.reads)
		}
	})
}

func TestFailedFirstReadHasNoSamples(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st := setup(t)
		st.err = errors.New("no answer")
		c := metrics.New(metrics.Config{Store: st, Backlog: true, Logger: slog.New(slog.DiscardHandler)})
		if n := testutil.CollectAndCount(c, "waybill_deliveries"); n != 0 {
			t.Errorf("%d samples after a failed read, want 0", n)
		}
	})
}

func TestNamesFollowConventions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := metrics.New(metrics.Config{Store: setup(t), Backlog: true})
		c.RelayHooks("mail")
		c.WorkerHooks()
		reg := prometheus.NewPedanticRegistry()
		reg.MustRegister(c)
		problems, err := testutil.GatherAndLint(reg)
		if err != nil {
			t.Fatal(err)
		}
		for _, problem := range problems {
			t.Errorf("%s: %s", problem.Metric, problem.Text)
		}
	})
}
