package queues_test

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"
	goredis "github.com/redis/go-redis/v9"
	riverqueue "github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// These are the timeouts that the team has chosen.
const ownJobTimeout, ownShutdownTimeout = 40 * time.Second, 20 * time.Second

// team has its own Asynq server or River client, and two lanes with a relay each.
type team struct {
	*testing.T
	db      *stores.Database
	store   store.Store
	lanes   []string
	queue   backend.TaskBackend
	log     *slog.Logger
	warning strings.Builder // what River has logged

	receive func(context.Context) error // one at a time
	mail    func(context.Context) error
	ownJob  func(context.Context) error

	run        func(context.Context, worker.Config) error
	enqueueOwn func() error
	drain      time.Duration // that the call should choose
	client     *riverqueue.Client[pgx.Tx]
}

type step struct{}

type ownArgs struct{}

func (ownArgs) Kind() string { return "own" }

func eachTeam(t *testing.T, test func(*team)) {
	t.Parallel()
	for name, use := range map[string]func(*team){"Asynq": (*team).useAsynq, "River": (*team).useRiver} {
		bubble.Run(t, name, func(t *testing.T) { test(newTeam(t, use)) })
	}
}

func newTeam(t *testing.T, use func(*team)) *team {
	b := &team{T: t, db: stores.Postgres(t, stores.Options{Conns: 12, Shared: true}), log: slog.New(slog.DiscardHandler)}
	b.lanes = []string{services.Unique(t), services.Unique(t)}
	b.receive = func(context.Context) error { return nil }
	b.mail, b.ownJob = b.receive, b.receive
	reg := waybill.NewRegistry("shop")
	waybill.Declare[step](reg, "step")
	inOrder := &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(step) string { return "acme" })}
	waybill.On(reg, "ledger", func(ctx context.Context, _ step) error { return b.receive(ctx) }, waybill.Options{Lane: b.lanes[0], Flow: inOrder})
	waybill.On(reg, "mail", func(ctx context.Context, _ step) error { return b.mail(ctx) }, waybill.Options{Lane: b.lanes[1]})
	b.store = b.db.Open(reg)
	use(b)
	return b
}

func (b *team) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *team) useAsynq() {
	url, own := services.Redis(b.T), services.Unique(b.T)
	redis := services.NewRedisClient(b.T, url)
	queue, err := asynq.New(redis, asynq.Options{Logger: b.log})
	b.must(err)
	b.Cleanup(func() { queue.Close() })
	b.queue, b.drain = queue, ownShutdownTimeout-time.Second
	b.enqueueOwn = func() error {
		_, err := hibiken.NewClient(redis).Enqueue(hibiken.NewTask("own", nil), hibiken.Queue(own), hibiken.Timeout(ownJobTimeout))
		return err
	}
	b.run = func(ctx context.Context, receivers worker.Config) error {
		config := hibiken.Config{Queues: map[string]int{own: 2}, Concurrency: 7, ShutdownTimeout: ownShutdownTimeout, LogLevel: hibiken.FatalLevel}
		config.StrictPriority = true
		receivers.Slots = cmp.Or(receivers.Slots, 7)
		defer func() {
			if len(config.Queues) != 1 {
				b.Errorf("the team's queues have changed to %v", config.Queues)
			}
		}()
		handler := hibiken.HandlerFunc(func(ctx context.Context, _ *hibiken.Task) error { return b.ownJob(ctx) })
		connection := services.RedisClient{Client: goredis.NewClient(services.RedisOptions(b.T, url))}
		defer connection.Close() // in case the server hasn't started
		return asynq.RunServer(ctx, connection, config, handler, receivers)
	}
}

func (b *team) useRiver() {
	_, err := river.Migrate(b.Context(), b.db.Pool)
	b.must(err)
	b.queue, err = river.Open(b.Context(), b.db.Pool, river.Options{Logger: b.log})
	b.must(err)
	b.drain = 25 * time.Second
	b.enqueueOwn = func() error {
		_, err := b.client.Insert(b.Context(), ownArgs{}, nil)
		return err
	}
	b.run = func(ctx context.Context, receivers worker.Config) (err error) {
		config := &riverqueue.Config{
			Queues: map[string]riverqueue.QueueConfig{"default": {MaxWorkers: 2}}, Workers: riverqueue.NewWorkers(), JobTimeout: ownJobTimeout,
			Logger: slog.New(slog.NewTextHandler(&b.warning, &slog.HandlerOptions{Level: slog.LevelWarn})),
		}
		config.RescueStuckJobsAfter = ownJobTimeout + 15*time.Second
		riverqueue.AddWorker(config.Workers, riverqueue.WorkFunc(func(ctx context.Context, _ *riverqueue.Job[ownArgs]) error { return b.ownJob(ctx) }))
		receivers.Slots = 7
		var run func(context.Context) error
		if b.client, run, err = river.NewClient(riverpgxv5.New(b.db.Pool), config, receivers); err != nil {
			return err
		}
		if len(config.Queues) != 1 {
			b.Errorf("the team's queues have changed to %v", config.Queues)
		}
		return run(ctx)
	}
}

// start returns once the relays and the team's process are running. stop only stops the latter.
func (b *team) start() (stop func() error) {
	var running sync.WaitGroup
	b.Cleanup(running.Wait)
	for _, lane := range b.lanes {
		r, err := relay.New(relay.Config{Store: b.store, Backend: b.queue, Lane: lane, Logger: b.log})
		b.must(err)
		running.Go(func() { _ = r.Run(b.Context()) })
	}
	ctx, cancel := context.WithCancel(b.Context())
	ended := make(chan error, 1)
	running.Go(func() { ended <- b.run(ctx, worker.Config{Store: b.store, Logger: b.log}) })
	time.Sleep(2 * time.Second)
	return func() error {
		cancel()
		select {
		case err := <-ended:
			return err
		case <-time.After(time.Minute):
			return errors.New("it is still running a minute after the stop")
		}
	}
}

func (b *team) fire(n int) {
	for range n {
		_, err := b.store.FireAll(b.Context(), step{})
		b.must(err)
	}
}

func (b *team) wantRows(n int, from string) {
	b.Helper()
	if got := b.db.Count(from); got != n {
		b.Errorf("%s: got %d rows, want %d", from, got, n)
	}
}

func (b *team) workers() (found []store.Process) {
	processes, err := b.store.Processes(b.Context())
	b.must(err)
	for _, p := range processes {
		if p.Kind == "worker" {
			found = append(found, p)
		}
	}
	return found
}

func TestJoinedConsumerRunsReceiversBesideItsOwnJobs(t *testing.T) {
	eachTeam(t, func(b *team) {
		var ownJobs atomic.Int64
		b.ownJob = func(ctx context.Context) error {
			if deadline, _ := ctx.Deadline(); (time.Until(deadline) - ownJobTimeout).Abs() > time.Second {
				b.Errorf("the team's job has %s left, want %s", time.Until(deadline), ownJobTimeout)
			}
			ownJobs.Add(1)
			return nil
		}
		stop := b.start()
		b.must(b.enqueueOwn())
		b.fire(30)
		time.Sleep(10 * time.Second) // with Asynq's own poll, each step of the ordered receiver would take a second
		b.wantRows(60, "history WHERE outcome = 'succeeded'")
		if w := b.workers(); len(w) != 1 || w[0].Slots != 7 || len(w[0].Lanes) != 2 {
			b.Errorf("got the workers %+v, want one with 7 slots and without the empty default lane", w)
		}
		b.must(stop())
		if ownJobs.Load() != 1 || len(b.workers()) != 0 {
			b.Errorf("the team's handler has run %d times, and %d workers are left", ownJobs.Load(), len(b.workers()))
		}
	})
}

func TestReceiversLeaveTheAsynqServerItsSlots(t *testing.T) {
	t.Parallel()
	for name, isOutage := range map[string]bool{"hanging receiver": false, "outage": true} {
		bubble.Run(t, name, func(t *testing.T) {
			b := newTeam(t, (*team).useAsynq)
			var isDown, hasRun atomic.Bool
			config := b.db.Pool.Config()
			config.PrepareConn = func(context.Context, *pgx.Conn) (bool, error) {
				if isDown.Load() {
					return true, errors.New("connection refused")
				}
				return true, nil
			}
			b.db.Connect(config)
			b.store = b.db.Open(b.store.Info().Registry)
			b.mail = func(ctx context.Context) error {
				if time.Sleep(3 * time.Second); !isOutage {
					<-ctx.Done()
				}
				return nil
			}
			b.ownJob = func(context.Context) error {
				hasRun.Store(true)
				return nil
			}
			stop := b.start()
			b.fire(20)
			time.Sleep(2 * time.Second)
			isDown.Store(isOutage)
			time.Sleep(3 * time.Second)
			b.must(b.enqueueOwn())
			time.Sleep(3 * time.Second)
			if !hasRun.Load() {
				t.Error("the team's task is waiting for the receivers")
			}
			isDown.Store(false)
			b.must(stop())
		})
	}
}

func TestStrictPriorityDoesNotStarveReceivers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newTeam(t, (*team).useAsynq)
		b.ownJob = func(context.Context) error {
			time.Sleep(5 * time.Second)
			return nil
		}
		for range 30 {
			b.must(b.enqueueOwn())
		}
		stop := b.start()
		b.fire(1)
		time.Sleep(5 * time.Second)
		b.wantRows(2, "history WHERE outcome = 'succeeded'")
		b.must(stop())
	})
}

func TestRunServerAcceptsTheAdviceForTransactions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newTeam(t, (*team).useAsynq)
		reg := waybill.NewRegistry("stock")
		waybill.Declare[step](reg, "step")
		waybill.OnTx(reg, "reserve", func(context.Context, pgx.Tx, step) error { return nil }, waybill.Options{Lane: b.lanes[0]})
		st := b.db.Open(reg)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := b.run(ctx, worker.Config{Store: st, Logger: b.log, Slots: 20}); err == nil || !strings.Contains(err.Error(), "use fewer slots") {
			t.Errorf("got %v", err)
		}
		b.must(b.run(ctx, worker.Config{Store: st, Logger: b.log, Slots: 3}))
	})
}

func TestJoinedReceiverOutlastsTheTeamsTimeout(t *testing.T) {
	eachTeam(t, func(b *team) {
		b.receive = func(ctx context.Context) error {
			time.Sleep(ownJobTimeout + 10*time.Second)
			return ctx.Err()
		}
		stop := b.start()
		b.fire(1)
		time.Sleep(ownJobTimeout + 15*time.Second)
		b.must(stop())
		b.wantRows(2, "history WHERE outcome = 'succeeded'")
		if strings.Contains(b.warning.String(), "stuck") {
			b.Errorf("River has logged %s", &b.warning)
		}
	})
}

func TestJoinedConsumerStopsInTheRightOrder(t *testing.T) {
	eachTeam(t, func(b *team) {
		var cause error
		var cancelled time.Time
		var ownJobs atomic.Int64
		b.receive = func(ctx context.Context) error {
			<-ctx.Done()
			cause, cancelled = context.Cause(ctx), time.Now()
			return ctx.Err()
		}
		b.ownJob = func(ctx context.Context) error {
			if time.Sleep(ownShutdownTimeout); ctx.Err() == nil {
				ownJobs.Add(1)
			}
			return nil
		}
		stop := b.start()
		b.fire(1)
		b.must(b.enqueueOwn())
		time.Sleep(3 * time.Second)
		began := time.Now()
		b.must(stop())
		if !errors.Is(cause, waybill.ErrStopping) || cancelled.Sub(began) != b.drain || ownJobs.Load() != 1 {
			b.Errorf("the receiver has ended after %s because of %v, and %d of the team's jobs have finished", cancelled.Sub(began), cause, ownJobs.Load())
		}
		b.wantRows(1, "delivery WHERE taken_at IS NULL AND attempts = 0")
	})
}

func TestJoinedConsumerStopsAlthoughAReceiverHangs(t *testing.T) {
	eachTeam(t, func(b *team) {
		hang := make(chan struct{})
		b.receive = func(context.Context) error {
			<-hang
			return nil
		}
		stop := b.start()
		b.fire(1)
		time.Sleep(3 * time.Second)
		if err := stop(); err == nil || !strings.Contains(err.Error(), "exit the process now") {
			b.Errorf("got %v", err)
		}
		close(hang)
		time.Sleep(time.Minute)
	})
}

func TestJoinedConsumerStopsIfItsWorkerIsRefused(t *testing.T) {
	eachTeam(t, func(b *team) {
		stop := b.start()
		reg := waybill.NewRegistry("shop")
		waybill.Declare[step](reg, "step")
		waybill.On(reg, "renamed", func(context.Context, step) error { return nil }, waybill.Options{Lane: b.lanes[1]})
		ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
		defer cancel()
		err := b.run(ctx, worker.Config{Store: b.db.Open(reg), Logger: b.log})
		if err == nil || !strings.Contains(err.Error(), "add Rename") || ctx.Err() != nil {
			b.Errorf("got %v, and the context has %v", err, ctx.Err())
		}
		b.must(stop())
	})
}

func TestRefusedWorkerLeavesTheTeamsJobs(t *testing.T) {
	eachTeam(t, func(b *team) {
		b.must(b.start()())
		b.ownJob = func(context.Context) error {
			b.Error("the team's job has started")
			return nil
		}
		b.fire(1)
		b.must(b.enqueueOwn())
		reg := waybill.NewRegistry("shop")
		waybill.Declare[step](reg, "step")
		waybill.On(reg, "renamed", func(context.Context, step) error { return nil }, waybill.Options{Lane: b.lanes[1]})
		config := b.db.Pool.Config()
		config.PrepareConn = func(context.Context, *pgx.Conn) (bool, error) {
			time.Sleep(100 * time.Millisecond) // the check takes a while
			return true, nil
		}
		pool := b.db.Pool
		b.db.Connect(config)
		st := b.db.Open(reg)
		b.db.Pool = pool
		ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
		defer cancel()
		if err := b.run(ctx, worker.Config{Store: st, Logger: b.log}); err == nil || !strings.Contains(err.Error(), "add Rename") {
			b.Errorf("got %v", err)
		}
	})
}

func TestRiversDefaultCooldownDoesNotLimitReceivers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newTeam(t, (*team).useRiver)
		var ran atomic.Int64
		b.mail = func(context.Context) error { ran.Add(1); return nil }
		stop := b.start()
		time.Sleep(3 * time.Second)
		b.fire(100)
		if time.Sleep(500 * time.Millisecond); ran.Load() != 100 { // 10 slots would start 100 a second
			t.Errorf("%d of 100 have run", ran.Load())
		}
		b.must(stop())
	})
}

func TestWorkerStopsWithItsRiverClient(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newTeam(t, (*team).useRiver)
		stop := b.start()
		b.wantRows(1, "process WHERE kind = 'worker'")
		b.must(b.client.StopAndCancel(t.Context()))
		time.Sleep(time.Second)
		b.wantRows(0, "process WHERE kind = 'worker'")
		b.must(stop())
	})
}

func TestRiverClientReportsAHangingReceiverBeforeItStartsAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newTeam(t, (*team).useRiver)
		hang := make(chan struct{})
		var isCancelled atomic.Bool
		b.receive = func(context.Context) error {
			<-hang
			return nil
		}
		b.ownJob = func(ctx context.Context) error {
			<-ctx.Done()
			isCancelled.Store(errors.Is(ctx.Err(), context.Canceled))
			return b.receive(ctx)
		}
		stop := b.start()
		b.fire(1)
		b.must(b.enqueueOwn())
		time.Sleep(3 * time.Second)
		began := time.Now()
		err := stop()
		if took := time.Since(began); err == nil || !strings.Contains(err.Error(), "exit the process now") || took > b.drain+8*time.Second {
			t.Errorf("got %v after %s", err, took)
		}
		if !isCancelled.Load() {
			t.Error("the team's job wasn't cancelled before the exit")
		}
		close(hang)
		time.Sleep(time.Minute)
	})
}

func TestRiversHardStopDrainsReceivers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newTeam(t, (*team).useRiver)
		b.receive = func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		}
		stop := b.start()
		b.fire(1)
		time.Sleep(3 * time.Second)
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		_ = b.client.StopAndCancel(ended) // waiting would hold River's mutex, and with it the simulated clock
		time.Sleep(b.drain + time.Second)
		b.wantRows(1, "delivery WHERE taken_at IS NULL AND attempts = 0")
		b.wantRows(0, "process WHERE kind = 'worker'")
		b.must(stop())
	})
}

func TestRiversStopsEndAlthoughAJobHangs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newTeam(t, (*team).useRiver)
		hang := make(chan struct{})
		b.ownJob = func(context.Context) error {
			<-hang
			return nil
		}
		stop := b.start()
		b.must(b.enqueueOwn())
		time.Sleep(3 * time.Second)
		stopped := make(chan error)
		go func() { stopped <- stop() }()
		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := b.client.StopAndCancel(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("StopAndCancel: got %v", err)
		}
		if err := <-stopped; err == nil || !strings.Contains(err.Error(), "jobs are still running") {
			t.Errorf("run: got %v", err)
		}
		close(hang)
		time.Sleep(time.Minute)
	})
}

func TestJoiningRefusesWhatCannotWork(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newTeam(t, (*team).useRiver)
		want := func(text string, err error) {
			if err == nil || !strings.Contains(err.Error(), text) {
				t.Errorf("got %v, want an error with %q", err, text)
			}
		}
		mux, usual := hibiken.NewServeMux(), worker.Config{Store: b.store}
		want("pass your mux", asynq.RunServer(t.Context(), nil, hibiken.Config{}, nil, usual))
		for text, receivers := range map[string]worker.Config{
			"Store is required":      {},
			"Backend is set":         {Store: b.store, Backend: b.queue},
			`"mial" is not declared`: {Store: b.store, Lanes: []string{"mial"}},
			"declare your receivers": {Store: b.db.Open(waybill.NewRegistry("api"))},
		} {
			want(text, asynq.RunServer(t.Context(), nil, hibiken.Config{}, mux, receivers))
			want(text, b.run(t.Context(), receivers))
		}
		config := &riverqueue.Config{Workers: riverqueue.NewWorkers()}
		_, _, err := river.NewClient(riverpgxv5.New(b.db.Pool), config, usual)
		b.must(err)
		_, _, err = river.NewClient(riverpgxv5.New(b.db.Pool), config, usual)
		want("its own Workers", err)
	})
}
