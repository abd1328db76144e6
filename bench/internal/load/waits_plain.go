package load

import (
	"context"
	"errors"
	"sync"

	"github.com/hibiken/asynq"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"

	"github.com/waybill-go/waybill/bench/internal/scratch"
	"github.com/waybill-go/waybill/bench/internal/system"
)

// libraries run a scenario without Waybill. They keep their defaults, and use one queue for all jobs.
var libraries = map[Queue]struct {
	producer func(member, *system.Env) (adder, error)
	serve    func(member, context.Context, *system.Env, handler) error
}{
	Asynq:    {member.asynqProducer, member.serveAsynq},
	River:    {member.riverProducer, member.serveRiver},
	RabbitMQ: {member.rabbitProducer, member.serveRabbit},
}

// errQueueURL replaces the errors of the libraries, which may contain the password.
var errQueueURL = errors.New("the URL of the queue is not valid")

func oneByOne(add func(context.Context, sleeper) error) adder {
	return func(ctx context.Context, jobs []sleeper) error {
		for _, j := range jobs {
			if err := add(ctx, j); err != nil {
				return err
			}
		}
		return nil
	}
}

func (m member) asynqProducer(e *system.Env) (adder, error) {
	redis, err := asynq.ParseRedisURI(m.URL)
	if err != nil {
		return nil, errQueueURL
	}
	client := asynq.NewClient(redis)
	e.OnEnd(func(context.Context) error { return client.Close() })
	return oneByOne(func(ctx context.Context, j sleeper) error {
		_, err := client.EnqueueContext(ctx, asynq.NewTask(j.Kind(), j.payload()), asynq.Queue(m.Namespace))
		return err
	}), nil
}

func (m member) serveAsynq(ctx context.Context, _ *system.Env, handle handler) error {
	redis, err := asynq.ParseRedisURI(m.URL)
	if err != nil {
		return errQueueURL
	}
	server := asynq.NewServer(redis, asynq.Config{Concurrency: m.Slots, Queues: map[string]int{m.Namespace: 1}, LogLevel: asynq.FatalLevel})
	process := func(_ context.Context, task *asynq.Task) error { return handle(task.Payload()) }
	if err := server.Start(asynq.HandlerFunc(process)); err != nil {
		return err
	}
	<-ctx.Done()
	server.Shutdown()
	return nil
}

func (member) riverProducer(e *system.Env) (adder, error) {
	client, err := river.NewClient(riverpgxv5.New(e.Pool), &river.Config{Logger: log})
	return func(ctx context.Context, jobs []sleeper) error {
		var all []river.InsertManyParams
		for _, j := range jobs {
			all = append(all, river.InsertManyParams{Args: j})
		}
		_, err := client.InsertMany(ctx, all)
		return err
	}, err
}

func (m member) serveRiver(ctx context.Context, e *system.Env, handle handler) error {
	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(_ context.Context, j *river.Job[sleeper]) error { return handle(j.EncodedArgs) }))
	client, err := river.NewClient(riverpgxv5.New(e.Pool), &river.Config{
		ID: scratch.Random(), Workers: workers, Logger: log,
		Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: m.Slots}},
	})
	if err != nil {
		return err
	}
	if err := client.Start(ctx); err != nil {
		return err
	}
	<-client.Stopped()
	return nil
}

func (m member) rabbitProducer(e *system.Env) (adder, error) {
	if _, err := amqp.ParseURI(m.URL); err != nil {
		return nil, errQueueURL
	}
	conn, err := amqp.Dial(m.URL)
	if err != nil {
		return nil, err
	}
	e.OnEnd(func(context.Context) error { return conn.Close() })
	channel, err := conn.Channel()
	if err != nil {
		return nil, err
	}
	_, err = channel.QueueDeclare(m.Namespace, true, false, false, false, amqp.Table{amqp.QueueTypeArg: amqp.QueueTypeQuorum})
	return oneByOne(func(ctx context.Context, j sleeper) error {
		return channel.PublishWithContext(ctx, "", m.Namespace, false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: j.payload()})
	}), err
}

func (m member) serveRabbit(ctx context.Context, _ *system.Env, handle handler) error {
	conn, err := amqp.Dial(m.URL)
	if err != nil {
		return err
	}
	defer conn.Close()
	channel, err := conn.Channel()
	if err != nil {
		return err
	}
	if err := channel.Qos(m.Slots, 0, false); err != nil {
		return err
	}
	messages, err := channel.ConsumeWithContext(ctx, m.Namespace, "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	defer running.Wait()
	for message := range messages {
		running.Go(func() {
			if handle(message.Body) == nil {
				_ = message.Ack(false) // it fails only after the connection has closed
			}
		})
	}
	return nil
}
