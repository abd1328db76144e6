package queues_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	waybillriver "github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/internal/ambient/gate"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/worker"
)

// distant is a queue that is 2 ms away, and whose fetch uses up its messages, as on Asynq and River.
type distant struct {
	mu        sync.Mutex
	waiting   []waybill.Message
	consumers []clock.Signal
	enqueued  int
	held      int // by handlers
	mostHeld  int
}

func (q *distant) Enqueue(_ context.Context, _ string, messages []waybill.Message) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting, q.enqueued = append(q.waiting, messages...), q.enqueued+len(messages)
	for _, ready := range q.consumers {
		ready.Send()
	}
	return nil
}

func (q *distant) Depth(context.Context, string) (backend.Depth, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return backend.Depth{Ready: new(len(q.waiting))}, nil
}

func (q *distant) Consume(ctx context.Context, _ string, slots int, handle backend.Handler) error {
	ready := clock.NewSignal()
	ready.Send()
	q.mu.Lock()
	q.consumers = append(q.consumers, ready)
	q.mu.Unlock()
	gate.Pull(ctx, slots, ready, q.fetch, func(ctx context.Context, message waybill.Message) {
		_ = handle(ctx, message)
		q.mu.Lock()
		defer q.mu.Unlock()
		q.held--
	})
	return nil
}

func (q *distant) fetch(n int) (messages []waybill.Message, more bool) {
	time.Sleep(2 * time.Millisecond)
	q.mu.Lock()
	defer q.mu.Unlock()
	n = min(n, len(q.waiting))
	messages, q.waiting = q.waiting[:n], q.waiting[n:]
	q.held += n
	q.mostHeld = max(q.mostHeld, q.held)
	return messages, len(q.waiting) > 0
}

func (q *distant) counts() (enqueued, mostHeld int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.enqueued, q.mostHeld
}

// fleet has workers of 10 slots. Each run lasts for the nanoseconds in its payload.
type fleet struct {
	*testing.T
	store *memstore.Store
	queue *distant

	mu     sync.Mutex
	starts map[time.Duration][]time.Time // by the length of the run
}

func inFleet(t *testing.T, test func(*fleet)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, reg := &fleet{T: t, queue: &distant{}, starts: map[time.Duration][]time.Time{}}, waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "job", Event: "job", Run: func(_ context.Context, d *waybill.Delivery) error {
			length, err := time.ParseDuration(string(d.Event.Payload) + "ns")
			if d.Attempt != 1 || d.LostRuns != 0 {
				t.Errorf("delivery %d runs as attempt %d, after %d lost runs", d.ID, d.Attempt, d.LostRuns)
			}
			f.mu.Lock()
			f.starts[length] = append(f.starts[length], time.Now())
			f.mu.Unlock()
			time.Sleep(length)
			return err
		}})
		f.store = memstore.New(t, reg)
		test(f)
	})
}

func (f *fleet) run(part interface{ Run(context.Context) error }, err error) (stop func()) {
	if err != nil {
		f.Fatal(err)
	}
	ctx, cancel := context.WithCancel(f.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := part.Run(ctx); err != nil {
			f.Error(err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	f.Cleanup(stop)
	time.Sleep(time.Second)
	return stop
}

func (f *fleet) startWorker() (stop func()) {
	return f.run(worker.New(worker.Config{Store: f.store, Backend: f.queue, Slots: 10, Logger: slog.New(slog.DiscardHandler)}))
}

func (f *fleet) newRelay(noWindow bool) (*relay.Relay, error) {
	return relay.New(relay.Config{Store: f.store, Backend: f.queue, NoWindow: noWindow, Logger: slog.New(slog.DiscardHandler)})
}

func (f *fleet) fire(n int, length time.Duration) {
	event := waybill.Event{Name: "job", Payload: fmt.Append(nil, int64(length))}
	if _, err := f.store.FireAll(f.Context(), slices.Repeat([]any{event}, n)...); err != nil {
		f.Fatal(err)
	}
}

// wantStarts returns the time from the first run of that length to the last.
func (f *fleet) wantStarts(length time.Duration, n int) time.Duration {
	f.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	starts := f.starts[length]
	if len(starts) != n {
		f.Fatalf("%d runs of %s have started, want %d", len(starts), length, n)
	}
	return starts[n-1].Sub(starts[0])
}

func TestNoSlotWaitsForAFetchWhileRunsAreShort(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.run(f.newRelay(false))
		f.startWorker()
		f.fire(1000, 10*time.Millisecond)
		time.Sleep(10 * time.Second)
		if took := f.wantStarts(10*time.Millisecond, 1000); took > 1100*time.Millisecond {
			f.Errorf("a second of work has taken %s", took)
		}
		if enqueued, _ := f.queue.counts(); enqueued != 1000 {
			f.Errorf("the relay has sent %d messages, although the worker had them all", enqueued)
		}
	})
}

func TestAWorkerHandsBackWhatItHasFetchedAheadWhenRunsTurnSlow(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.run(f.newRelay(false))
		f.startWorker()
		f.startWorker()
		f.fire(500, time.Millisecond)
		f.fire(20, 4*time.Second)
		time.Sleep(10 * time.Second)
		if _, mostHeld := f.queue.counts(); mostHeld <= 20 {
			f.Fatal("no worker has fetched ahead")
		}
		if took := f.wantStarts(4*time.Second, 20); took > 500*time.Millisecond {
			f.Errorf("the last slow run has waited for %s beside a free slot", took)
		}
	})
}

// These runs end one after the other, so the lane never stands still.
func TestAWorkerAlsoHandsBackWhileItKeepsStartingSlowRuns(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.run(f.newRelay(false))
		f.startWorker()
		f.fire(500, time.Millisecond)
		for i := range 100 {
			f.fire(1, time.Duration(min(i+1, 10))*100*time.Millisecond)
		}
		time.Sleep(time.Second)
		f.queue.mu.Lock()
		defer f.queue.mu.Unlock()
		if f.queue.mostHeld <= 20 || f.queue.held > 10 {
			f.Errorf("the worker holds %d messages, after %d at most", f.queue.held, f.queue.mostHeld)
		}
	})
}

func TestAStopDelaysNothingThatWasFetchedAhead(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.run(f.newRelay(false))
		stop := f.startWorker()
		f.startWorker()
		f.fire(1000, 10*time.Millisecond)
		time.Sleep(200 * time.Millisecond)
		stop()
		time.Sleep(10 * time.Second)
		if took := f.wantStarts(10*time.Millisecond, 1000); took > time.Second {
			f.Errorf("the runs have taken %s, which is more than one worker needs alone", took)
		}
	})
}

// Nobody would send a message again for minutes.
func TestAWorkerOnlyFetchesAheadIfARelayLooksForLostMessages(t *testing.T) {
	for name, start := range map[string]func(*fleet){
		"no window": func(f *fleet) { f.run(f.newRelay(true)) },
		"cron": func(f *fleet) {
			r, err := f.newRelay(true)
			if err == nil {
				_, err = r.Once(f.Context(), 0)
			}
			if err != nil {
				f.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(f *fleet) {
				f.fire(300, time.Millisecond)
				start(f)
				f.startWorker()
				f.wantStarts(time.Millisecond, 300)
				if _, mostHeld := f.queue.counts(); mostHeld != 10 {
					f.Errorf("the worker has held %d messages", mostHeld)
				}
			})
		})
	}
}

// fetchCounter counts the requests in which a worker gets messages from Redis or River, or acknowledges them.
type fetchCounter struct {
	redis.UniversalClient
	requests *atomic.Int64
}

func (c fetchCounter) EvalSha(ctx context.Context, sha string, keys []string, args ...any) *redis.Cmd {
	if slices.ContainsFunc(keys, func(key string) bool { return strings.Contains(key, "waybill:fetch:") }) {
		c.requests.Add(1)
	}
	return c.UniversalClient.EvalSha(ctx, sha, keys, args...)
}

func (c fetchCounter) TraceBatchQuery(_ context.Context, _ *pgx.Conn, data pgx.TraceBatchQueryData) {
	if strings.Contains(data.SQL, "river_job") && (strings.Contains(data.SQL, "DELETE") || strings.Contains(data.SQL, "UPDATE")) {
		c.requests.Add(1)
	}
}

func (fetchCounter) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	return ctx
}

func (fetchCounter) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}

func (fetchCounter) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}
func (fetchCounter) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func TestBudgetOfFetchesInABacklogOfShortRuns(t *testing.T) {
	const deliveries, budget = 2000, 60
	for name, open := range map[string]func(*testing.T, fetchCounter) (backend.TaskBackend, error){
		"asynq": func(t *testing.T, counter fetchCounter) (backend.TaskBackend, error) {
			counter.UniversalClient = services.NewRedisClient(t, services.OwnRedis(t).URL)
			return waybillasynq.NewFromRedisClient(counter)
		},
		"river": func(t *testing.T, counter fetchCounter) (backend.TaskBackend, error) {
			config := services.PoolConfig(t, services.Postgres(t))
			config.ConnConfig.Tracer = counter
			pool, err := pgxpool.NewWithConfig(context.Background(), config)
			if err != nil {
				return nil, err
			}
			t.Cleanup(pool.Close)
			if _, err := waybillriver.Migrate(t.Context(), pool); err != nil {
				return nil, err
			}
			return waybillriver.Open(t.Context(), pool)
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			var requests atomic.Int64
			queue, err := open(t, fetchCounter{requests: &requests})
			if err != nil {
				t.Fatal(err)
			}
			l := startLoad(t, queue, 10, "default.a")
			time.Sleep(3 * time.Second)
			requests.Store(0)
			l.fire("default.a", deliveries, time.Millisecond)
			poll.Until(t, "all have run", func() bool {
				_, done := l.counts("default.a")
				return done == deliveries
			})
			if t.Logf("%d requests for %d deliveries", requests.Load(), deliveries); requests.Load() > budget || requests.Load() == 0 {
				t.Errorf("the budget is %d", budget)
			}
		})
	}
}
