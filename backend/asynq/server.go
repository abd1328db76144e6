package asynq

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/connect/guest"
	"github.com/waybill-go/waybill/internal/flow/share"
	"github.com/waybill-go/waybill/worker"
)

// RunServer runs your own Asynq server, with Waybill's receivers beside your tasks, until ctx is cancelled or the worker
// fails. It replaces asynq.NewServer and the server's Run, and returns once your tasks and the receivers have stopped. You
// still need a relay for each lane.
//
// As with Run, SIGTSTP makes it stop fetching. It leaves SIGINT and SIGTERM to you, so tie ctx to them:
//
//	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
//	defer stop()
//
// Your queues, their priorities, your Concurrency and your timeouts stay as they are. A second server with the same Redis
// client reads the lanes' queues, so receivers never take a slot from your tasks, even if they hang or their database is
// down. StrictPriority only orders your own queues, while the lanes take turns with a weight of 1, unless config lists them.
// Keep your own tasks out of the lanes' queues, or they run in that second server.
//
// In receivers, only Store is required. Slots is how many run at a time, and their Drain defaults to a little less than the
// ShutdownTimeout. Their messages don't pass through handler, so to wrap them, set Middleware.
func RunServer(ctx context.Context, redisOpt asynq.RedisConnOpt, config asynq.Config, handler asynq.Handler, receivers worker.Config) error {
	if handler == nil {
		return errors.New("asynq: the handler is nil: pass your mux")
	}
	receivers.Slots, receivers.Drain = cmp.Or(receivers.Slots, share.DefaultSlots), cmp.Or(receivers.Drain, drainOf(config))
	w, err := guest.New(receivers)
	if err != nil {
		return fmt.Errorf("asynq: %w", err)
	}
	return w.Run(ctx, func(ctx context.Context, _ <-chan struct{}) error {
		client, ok := redisOpt.MakeRedisClient().(redis.UniversalClient)
		if !ok {
			return fmt.Errorf("asynq: %T doesn't make a client of go-redis: use one of Asynq's options", redisOpt)
		}
		defer client.Close()
		servers, ctx := errgroup.WithContext(ctx)
		for _, config := range split(config, w.Queues, receivers.Slots) {
			servers.Go(func() error { return serve(ctx, asynq.NewServerFromRedisClient(client, config), beside(handler, w)) })
		}
		return servers.Wait()
	})
}

func serve(ctx context.Context, server *asynq.Server, handler asynq.Handler) error {
	quiet := make(chan os.Signal, 1)
	notifyQuietStop(quiet)
	defer signal.Stop(quiet)
	if err := server.Start(handler); err != nil {
		return err
	}
	select {
	case <-quiet:
		server.Stop()
		<-ctx.Done()
	case <-ctx.Done():
	}
	server.Shutdown()
	return nil
}

// drainOf ends runs before Asynq gives them up, so that their deliveries are released at once.
func drainOf(config asynq.Config) time.Duration {
	timeout := max(cmp.Or(config.ShutdownTimeout, 8*time.Second), time.Millisecond) // as in Asynq
	return timeout - min(time.Second, timeout/4)
}

// split returns the settings of the lanes' server and of the program's own. It doesn't change the program's map.
func split(own asynq.Config, queues []string, slots int) []asynq.Config {
	lanes := own
	lanes.Queues, lanes.Concurrency, lanes.StrictPriority, lanes.HealthCheckFunc = map[string]int{}, slots, false, nil
	if lanes.TaskCheckInterval <= 0 { // with Asynq's second, a receiver with order or limits would mostly wait
		lanes.TaskCheckInterval = 20 * time.Millisecond
	}
	own.Queues = maps.Clone(own.Queues)
	maps.DeleteFunc(own.Queues, func(_ string, priority int) bool { return priority <= 0 })
	listed := len(own.Queues)
	for _, queue := range queues {
		lanes.Queues[queue] = cmp.Or(own.Queues[queue], 1)
		delete(own.Queues, queue)
	}
	if listed > 0 && len(own.Queues) == 0 { // Asynq would serve the queue "default" instead
		return []asynq.Config{lanes}
	}
	return []asynq.Config{lanes, own}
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
