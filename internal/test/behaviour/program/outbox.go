package main

import (
	"context"
	"encoding/json"
	"time"

	"github.com/hibiken/asynq"

	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/behaviour"
	"github.com/waybill-go/waybill/store"
)

// newOutbox gives each receiver a queue of one Asynq server.
func newOutbox(config behaviour.Config, st store.Store, r *receiver) engine {
	queueOf := func(receiver string) string { return config.Namespace + "-" + receiver }
	settings := asynq.Config{
		Concurrency: slots, Queues: map[string]int{}, ShutdownTimeout: config.Drain,
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return time.Second }, // Asynq's is 15 to 44 s
	}
	options := waybillasynq.OutboxOptions{Flows: &waybillasynq.Flows{}, OnFailure: failureEvent}
	for name, o := range config.Receivers {
		settings.Queues[queueOf(name)] = 1
		options.Lease = max(options.Lease, o.Lease)
		if flow := flowOf(o); flow != nil {
			(*options.Flows)[queueOf(name)] = *flow
		}
	}
	redis := must(asynq.ParseRedisURI(config.Redis)).(asynq.RedisClientOpt)
	redis.DialTimeout, redis.ReadTimeout, redis.WriteTimeout = callTimeout, callTimeout, callTimeout
	outbox := must(waybillasynq.NewOutbox(st, redis, settings, options))
	return engine{
		event: func(job behaviour.Job) any {
			return must(outbox.Event(taskOf(job, config.Receivers[job.Receiver]), asynq.Queue(queueOf(job.Receiver))))
		},
		run: func(ctx context.Context) error {
			var server *asynq.Server
			if config.NewServer {
				server = outbox.NewServer(redis, settings)
			} else {
				server = asynq.NewServer(redis, settings)
			}
			check(server.Start(outbox.Handler(asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
				return r.run(ctx, jobIn(task.Payload()))
			}))))
			defer server.Shutdown() // after Run, because otherwise chance decides which of them cancels a task
			return outbox.Run(ctx)
		},
	}
}

func taskOf(job behaviour.Job, o behaviour.Options) *asynq.Task {
	var options []asynq.Option
	if o.MaxAttempts > 0 {
		options = append(options, asynq.MaxRetry(o.MaxAttempts-1))
	}
	if o.Timeout > 0 {
		options = append(options, asynq.Timeout(o.Timeout))
	}
	if o.Ordered {
		options = append(options, waybillasynq.Key(job.Key))
	}
	return asynq.NewTask("job", must(json.Marshal(job)), options...)
}
