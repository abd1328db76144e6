package asynq

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/connect/guest"
	"github.com/waybill-go/waybill/worker"
)

// RunServer runs your own Asynq server, with Waybill's receivers beside your tasks, until ctx is cancelled or the worker
// fails. It replaces asynq.NewServer and the server's Run, and returns once your tasks and the receivers have stopped. You
// still need a relay for each lane.
//
// Your queues, their priorities and your timeouts stay as they are. The queue of each lane gets a priority of 1, unless
// config lists it. If you haven't set TaskCheckInterval, it is 20 ms, because with Asynq's second, a receiver with order or
// limits would spend most of its time waiting.
//
// In receivers, only Store is required. They share the server's Concurrency, so leave Slots out, and their Drain defaults
// to a little less than its ShutdownTimeout. Their messages don't pass through handler, so to wrap them, set Middleware.
func RunServer(ctx context.Context, redis asynq.RedisConnOpt, config asynq.Config, handler asynq.Handler, receivers worker.Config) error {
	if config.Concurrency <= 0 {
		config.Concurrency = runtime.NumCPU() // as in Asynq
	}
	switch {
	case handler == nil:
		return errors.New("asynq: the handler is nil: pass your mux")
	case receivers.Slots != 0 && receivers.Slots != config.Concurrency:
		return fmt.Errorf("asynq: Slots is %d, but the server's Concurrency of %d applies: leave Slots out", receivers.Slots, config.Concurrency)
	}
	receivers.Slots, receivers.Drain = config.Concurrency, cmp.Or(receivers.Drain, drainOf(config))
	w, err := guest.New(receivers)
	if err != nil {
		return fmt.Errorf("asynq: %w", err)
	}
	return w.Run(ctx, func(ctx context.Context) error {
		server := asynq.NewServer(redis, withLanes(config, w.Queues))
		if err := server.Start(beside(handler, w)); err != nil {
			return err
		}
		<-ctx.Done()
		server.Shutdown()
		return nil
	})
}

// drainOf ends runs before Asynq gives them up, so that their deliveries are released at once.
func drainOf(config asynq.Config) time.Duration {
	timeout := max(cmp.Or(config.ShutdownTimeout, 8*time.Second), time.Millisecond) // as in Asynq
	return timeout - min(time.Second, timeout/4)
}

// withLanes doesn't change the program's own map.
func withLanes(config asynq.Config, queues []string) asynq.Config {
	config.Queues = maps.Clone(config.Queues)
	maps.DeleteFunc(config.Queues, func(_ string, priority int) bool { return priority <= 0 })
	if len(config.Queues) == 0 { // Asynq only serves this queue by itself as long as there is no other
		config.Queues = map[string]int{"default": 1}
	}
	for _, queue := range queues {
		config.Queues[queue] = cmp.Or(config.Queues[queue], 1)
	}
	if config.TaskCheckInterval <= 0 {
		config.TaskCheckInterval = 20 * time.Millisecond
	}
	return config
}

// beside passes Waybill's messages to the worker, and all other tasks to next.
func beside(next asynq.Handler, w *guest.Worker) asynq.Handler {
	return asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
		if task.Type() != layout.MessageType {
			return next.ProcessTask(ctx, task)
		}
		var message waybill.Message
		if err := json.Unmarshal(task.Payload(), &message); err != nil {
			return fmt.Errorf("the task is not a message of Waybill: %w", err)
		}
		return w.Deliver(ctx, message)
	})
}
