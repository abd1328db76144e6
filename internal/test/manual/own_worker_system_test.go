//go:build system || soak

package manual_test

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5/pgxpool"
	amqp091 "github.com/rabbitmq/amqp091-go"
	riverqueue "github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/worker"
)

func withWorker(ctx context.Context, st store.Store, serve func(context.Context, *worker.Worker) error) error {
	config := worker.Config{Store: st, Lanes: []string{"mail"}, Slots: 10, Unlimited: true, Drain: 5 * time.Second}
	w, err := worker.New(config)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx) // ends at SIGTERM, or when the consumer fails
	stopped := make(chan error, 1)
	go func() { stopped <- w.Run(ctx) }()
	err = serve(ctx, w)
	stop()
	return errors.Join(err, <-stopped)
}

func serveAsynq(ctx context.Context, redis hibiken.RedisConnOpt, config hibiken.Config, mux *hibiken.ServeMux, w *worker.Worker) error {
	config.Queues["waybill-mail"] = 1
	mux.HandleFunc("waybill:deliver", func(ctx context.Context, task *hibiken.Task) error {
		var message waybill.Message
		if err := json.Unmarshal(task.Payload(), &message); err != nil {
			return err
		}
		return w.Deliver(ctx, message)
	})
	server := hibiken.NewServer(redis, config)
	if err := server.Start(mux); err != nil {
		return err
	}
	<-ctx.Done()
	server.Shutdown()
	return nil
}

type deliveryArgs struct{ waybill.Message }

func (deliveryArgs) Kind() string { return "waybill.delivery" }

func serveRiver(ctx context.Context, pool *pgxpool.Pool, config *riverqueue.Config, w *worker.Worker) error {
	config.Queues["waybill-mail"] = riverqueue.QueueConfig{MaxWorkers: 10}
	work := func(ctx context.Context, job *riverqueue.Job[deliveryArgs]) error {
		return w.Deliver(ctx, job.Args.Message)
	}
	riverqueue.AddWorker(config.Workers, riverqueue.WorkFunc(work))
	client, err := riverqueue.NewClient(riverpgxv5.New(pool), config)
	if err != nil {
		return err
	}
	lasting := context.WithoutCancel(ctx) // otherwise, cancelling ctx would cancel your own jobs
	if err := client.Start(lasting); err != nil {
		return err
	}
	<-ctx.Done()
	return client.Stop(lasting)
}

func consumeLane(ctx context.Context, channel *amqp091.Channel, w *worker.Worker) error {
	_, err := channel.QueueDeclare("waybill-mail", true, false, false, false, amqp091.Table{"x-queue-type": "quorum"})
	if err := errors.Join(err, channel.Qos(10, 0, false)); err != nil {
		return err
	}
	deliveries, err := channel.ConsumeWithContext(ctx, "waybill-mail", "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	for d := range deliveries {
		running.Go(func() {
			var message waybill.Message
			err := json.Unmarshal(d.Body, &message)
			if err == nil {
				err = w.Deliver(ctx, message)
			}
			if err := errors.Join(err, d.Ack(false)); err != nil {
				slog.Warn("message not handled", "error", err)
			}
		})
	}
	running.Wait()
	return nil
}

const ownPage, consumerPage = "backends/own.md", "backends/consumer.md"

var silent = slog.New(slog.DiscardHandler)

// consumerBundle is a program that has a consumer with tasks of its own.
type consumerBundle struct {
	*testing.T
	pool     *pgxpool.Pool
	queue    backend.TaskBackend // of the relay
	serve    func(ctx context.Context, w *worker.Worker) error
	enqueue  func() error // one of the program's own tasks
	ownTasks atomic.Int64 // that ran
}

func (b *consumerBundle) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *consumerBundle) useAsynq() {
	server := services.OwnRedis(b.T)
	connection, err := hibiken.ParseRedisURI(server.URL)
	b.must(err)
	queue, err := asynq.Open(server.URL, asynq.Options{Logger: silent})
	b.must(err)
	client := hibiken.NewClient(connection)
	b.Cleanup(func() { b.must(errors.Join(queue.Close(), client.Close())) })
	b.queue = queue
	b.enqueue = func() error {
		_, err := client.Enqueue(hibiken.NewTask("own", nil))
		return err
	}
	b.serve = func(ctx context.Context, w *worker.Worker) error {
		config := hibiken.Config{
			Queues: map[string]int{"default": 1}, Concurrency: 10, TaskCheckInterval: 50 * time.Millisecond,
			ShutdownTimeout: time.Minute, LogLevel: hibiken.WarnLevel,
		}
		mux := hibiken.NewServeMux()
		mux.HandleFunc("own", func(context.Context, *hibiken.Task) error {
			b.ownTasks.Add(1)
			return nil
		})
		return serveAsynq(ctx, connection, config, mux, w)
	}
}

type ownArgs struct{}

func (ownArgs) Kind() string { return "own" }

func (b *consumerBundle) useRiver() {
	_, err := river.Migrate(b.Context(), b.pool)
	b.must(err)
	b.queue, err = river.Open(b.Context(), b.pool)
	b.must(err)
	inserter, err := riverqueue.NewClient(riverpgxv5.New(b.pool), &riverqueue.Config{})
	b.must(err)
	b.enqueue = func() error {
		_, err := inserter.Insert(b.Context(), ownArgs{}, nil)
		return err
	}
	b.serve = func(ctx context.Context, w *worker.Worker) error {
		config := &riverqueue.Config{
			Queues: map[string]riverqueue.QueueConfig{"default": {MaxWorkers: 2}}, Workers: riverqueue.NewWorkers(),
		}
		riverqueue.AddWorker(config.Workers, riverqueue.WorkFunc(func(context.Context, *riverqueue.Job[ownArgs]) error {
			b.ownTasks.Add(1)
			return nil
		}))
		return serveRiver(ctx, b.pool, config, w)
	}
}

func (b *consumerBundle) useRabbitMQ() {
	url := services.RabbitMQ(b.T)
	queue, err := amqp.Open(url)
	b.must(err)
	connection, err := amqp091.Dial(url)
	b.must(err)
	b.Cleanup(func() { b.must(errors.Join(queue.Close(), connection.Close())) })
	own, err := connection.Channel()
	b.must(err)
	_, err = own.QueueDeclare("own", true, false, false, false, nil)
	b.must(err)
	tasks, err := own.Consume("own", "", true, false, false, false, nil)
	b.must(err)
	go func() {
		for range tasks {
			b.ownTasks.Add(1)
		}
	}()
	b.queue = queue
	b.enqueue = func() error { return own.Publish("", "own", false, false, amqp091.Publishing{}) }
	b.serve = func(ctx context.Context, w *worker.Worker) error {
		channel, err := connection.Channel()
		if err != nil {
			return err
		}
		defer channel.Close()
		return consumeLane(ctx, channel, w)
	}
}

// start runs a function in the background. stop ends its context and returns its error.
func (b *consumerBundle) start(run func(context.Context) error) (stop func() error) {
	ctx, cancel := context.WithCancel(b.Context())
	done := make(chan error, 1)
	go func() { done <- run(ctx) }()
	stop = sync.OnceValue(func() error {
		cancel()
		return <-done
	})
	b.Cleanup(func() { _ = stop() })
	return stop
}

// awaitEmptyQueue waits until the consumer has fetched all messages.
func (b *consumerBundle) awaitEmptyQueue() {
	poll.Until(b.T, "the queue is empty", func() bool {
		depth, err := b.queue.(backend.Depther).Depth(b.Context(), "waybill-mail")
		return err == nil && (depth.Ready == nil || *depth.Ready == 0) // nil: RabbitMQ has neither messages nor consumers
	})
}

// This tests what own.md says about Deliver: stale messages, retries, and a stop during a run.
func TestDeliverInOwnConsumer(t *testing.T) {
	t.Parallel()
	for heading, use := range map[string]func(*consumerBundle){
		"In an Asynq server":     (*consumerBundle).useAsynq,
		"In a River client":      (*consumerBundle).useRiver,
		"In an amqp091 consumer": (*consumerBundle).useRabbitMQ,
	} {
		t.Run(heading, func(t *testing.T) {
			t.Parallel()
			pool, err := pgxpool.New(t.Context(), services.Postgres(t)+"&pool_max_conns=10")
			b := &consumerBundle{T: t, pool: pool}
			b.must(err)
			t.Cleanup(pool.Close)
			_, err = postgres.Migrate(t.Context(), pool)
			b.must(err)
			use(b)
			b.deliverBesideOwnTasks()
		})
	}
}

func (b *consumerBundle) deliverBesideOwnTasks() {
	// Orders with a special role. All others succeed at once.
	const released, copied, retried, orders, slow = 1, 2, 3, 20, 21
	ctx := b.Context()
	var runs [slow + 1]atomic.Int64
	interrupted := make(chan error, 1)
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "mail.receipt", func(ctx context.Context, order OrderPlaced) error {
		switch run := runs[order.ID].Add(1); {
		case order.ID == retried && run == 1:
			return waybill.RetryAfter(time.Millisecond)
		case order.ID == slow:
			<-ctx.Done()
			interrupted <- context.Cause(ctx)
		}
		return ctx.Err()
	}, waybill.Options{Lane: "mail"})
	st, err := postgres.Open(ctx, b.pool, reg, postgres.Options{Timeout: time.Minute})
	b.must(err)
	fire := func(id int64) {
		_, err := st.FireNow(ctx, OrderPlaced{ID: id})
		b.must(errors.Join(err, b.enqueue()))
	}
	send := func(id int64) []waybill.Message { // as a relay does
		fire(id)
		claimed, err := st.Claim(ctx, store.ClaimRequest{Relay: "r", Receivers: []string{"mail.receipt"}, Limit: 1, Lease: time.Hour})
		b.must(err)
		messages := []waybill.Message{claimed[0].Message}
		poll.Until(b.T, "the queue has the message", func() bool { return b.queue.Enqueue(ctx, "waybill-mail", messages) == nil })
		return messages
	}
	succeeded := func() int {
		rows, err := st.Deliveries(ctx, store.Filter{Status: waybill.Succeeded})
		b.must(err)
		return len(rows)
	}

	_, err = st.Release(ctx, store.ReleaseRequest{Claims: send(released), Delay: time.Hour}) // its message is stale, while its row is owed
	b.must(err)
	copies := send(copied)
	for id := int64(retried); id <= orders; id++ {
		fire(id)
	}
	r, err := relay.New(relay.Config{Store: st, Backend: b.queue, Lane: "mail", Poll: 50 * time.Millisecond, Logger: silent})
	b.must(err)
	stopRelay := b.start(r.Run)
	stop := b.start(func(ctx context.Context) error {
		return withWorker(ctx, st, b.serve)
	})
	poll.Until(b.T, "the deliveries succeed", func() bool { return succeeded() == orders-1 })

	b.must(b.queue.Enqueue(ctx, "waybill-mail", copies)) // it is stale, because its row is settled
	fire(slow)
	poll.Until(b.T, "the slow run and all own tasks start", func() bool { return runs[slow].Load() > 0 && b.ownTasks.Load() >= slow })
	b.awaitEmptyQueue()
	poll.Until(b.T, "the status has the worker and no problem", func() bool {
		report, err := ops.Status(ctx, st, b.queue)
		b.must(err)
		if len(report.Problems) > 0 {
			b.Logf("problems: %+v", report.Problems)
		}
		return len(report.Problems) == 0 && slices.ContainsFunc(report.Lanes, func(l *ops.Lane) bool { return l.Name == "mail" && l.Workers == 1 })
	})

	b.must(stopRelay()) // it would send the interrupted delivery again
	b.must(stop())
	if cause := <-interrupted; !errors.Is(cause, waybill.ErrStopping) {
		b.Errorf("the slow run ended with %v, and not with the drain", cause)
	}
	b.awaitEmptyQueue() // no message has come back
	if got := succeeded(); got != orders-1 || b.ownTasks.Load() != slow {
		b.Errorf("%d successes and %d own tasks after the stop, want %d and %d", got, b.ownTasks.Load(), orders-1, slow)
	}
	for id := 1; id <= slow; id++ {
		want, special := map[int]int64{released: 0, retried: 2}[id]
		if !special {
			want = 1
		}
		if got := runs[id].Load(); got != want {
			b.Errorf("order %d ran %d times, want %d", id, got, want)
		}
	}
	processes, err := st.Processes(ctx)
	b.must(err)
	if slices.ContainsFunc(processes, func(p store.Process) bool { return p.Kind == "worker" }) {
		b.Errorf("the stopped worker is still listed: %+v", processes)
	}
}
