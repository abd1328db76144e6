package asynq

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/engine/executor"
	"github.com/waybill-go/waybill/internal/engine/testhook"
	"github.com/waybill-go/waybill/internal/storage/taskrows"
	"github.com/waybill-go/waybill/store"
)

// Package asynqtest reads and runs recorded tasks with these functions.
func init() {
	testhook.Task = taskInTest
	testhook.ServeTasks = func(outbox, handler any, address string) (io.Closer, error) {
		o := outbox.(*Outbox)
		state := testhook.Of(o.store)
		if state == nil {
			return nil, fmt.Errorf("the Outbox's %T is not from waybilltest.SQLite or waybilltest.Postgres: "+
				"pass it to waybilltest.Use", o.store)
		}
		for queue, lane := range o.lanes {
			server := o.serverOf(queue)
			if server == nil {
				server = o.main
			}
			state.Served[lane] = servedQueue{
				name: queue, config: server.config, handler: handler.(asynq.Handler),
				redis: asynq.RedisClientOpt{Addr: address}, state: state,
			}.run
		}
		return o, nil
	}
}

func taskInTest(ctx context.Context, st store.Store, event *waybill.Event) (any, error) {
	queue, ok := strings.CutPrefix(event.Name, stored.AsynqOutbox(""))
	if !ok {
		return nil, nil
	}
	tasks, err := readRecorded(ctx, st, queue, store.Filter{Events: []int64{event.ID}}, withPayloads)
	if err != nil || len(tasks) == 0 || tasks[0].state == taskrows.Deleted {
		return nil, err
	}
	info, err := tasks[0].info()
	if err != nil {
		return nil, err
	}
	// This is taskrows.LastRuns for any store, including one without Waybill's tables.
	attempts, err := st.History(ctx, store.HistoryFilter{Delivery: tasks[0].row.ID})
	for _, a := range slices.Backward(attempts) {
		if a.Outcome != string(waybill.Cancelled) && a.Answer != stored.ArchivedAnswer {
			addRun(info, taskrows.Run{Outcome: waybill.Status(a.Outcome), Error: a.Error, EndedAt: a.EndedAt})
		}
	}
	if state := testhook.Of(st); err == nil && state != nil {
		info.Result = state.Results[tasks[0].row.ID]
	}
	return info, err
}

// processAt returns when a scheduled task is due. After waybilltest.Advance, ProcessIn counts from
// the store's clock. Otherwise a task that schedules itself would run without end.
func (o *Outbox) processAt(info *asynq.TaskInfo, task *asynq.Task, opts []asynq.Option) time.Time {
	if state := testhook.Of(o.store); state != nil {
		// Only ProcessIn gives another time at each call.
		again, _, err := layout.Encode(o.redis.client, task, opts...)
		if err == nil && !again.NextProcessAt.Equal(info.NextProcessAt) {
			return info.NextProcessAt.Add(time.Duration(state.Ahead.Load()))
		}
	}
	return info.NextProcessAt
}

// servedQueue runs the tasks of a queue in a test.
type servedQueue struct {
	name    string
	config  asynq.Config
	handler asynq.Handler
	redis   asynq.RedisClientOpt
	state   *testhook.State
}

// run sends one task and runs it in a new Outbox. It starts no relay, because a test's transaction
// allows one call at a time.
func (q servedQueue) run(ctx context.Context, st store.Store, message waybill.Message) error {
	q.config.Queues = map[string]int{q.name: 1}
	q.config.Concurrency = 1
	o, err := NewOutbox(st, q.redis, q.config, OutboxOptions{Logger: q.state.Logger})
	if err != nil {
		return err
	}
	defer o.Close()
	if err := o.redis.client.FlushDB(ctx).Err(); err != nil {
		return err
	}
	send := newSender(o.redis, st, nil)
	if err := send.Enqueue(ctx, q.name, []waybill.Message{message}); err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	stopped := make(chan error, 1)
	go func() { stopped <- o.main.executor.Run(running, executor.UntilStopped) }()
	id, err := q.serveOne(ctx, o.Handler(q.handler))
	stop()
	if kept, err := asynq.NewInspectorFromRedisClient(o.redis.client).GetTaskInfo(q.name, id); err == nil {
		q.state.Results[message.DeliveryID] = kept.Result
	}
	return errors.Join(err, <-stopped)
}

// serveOne runs a server until it has handled a task, and returns the task's id. Only a server can
// create the context and the ResultWriter of a task.
func (q servedQueue) serveOne(ctx context.Context, handler asynq.Handler) (id string, err error) {
	q.config.TaskCheckInterval = time.Millisecond
	q.config.DelayedTaskCheckInterval = stored.Forever
	q.config.LogLevel = asynq.FatalLevel
	q.config.HealthCheckFunc = nil
	server := asynq.NewServer(q.redis, q.config)
	handled := make(chan string, 1)
	if err := server.Start(asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
		defer func() { handled <- task.ResultWriter().TaskID() }()
		return handler.ProcessTask(ctx, task)
	})); err != nil {
		return "", err
	}
	defer server.Shutdown() // waits for the ErrorHandler
	select {
	case id = <-handled:
		return id, nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}
