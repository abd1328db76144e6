package asynq

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/port/hint"
)

// Handler returns the handler for the team's server. It runs recorded tasks through next, and
// passes all other tasks on to next, also those with copied headers. The Handlers of several
// stores can wrap each other.
//
// Wrap the mux instead of mounting the handler in it. Asynq runs the middleware of a mux for
// every task, so a mounted handler would run it twice.
//
// Next gets the task as it was enqueued. asynq.GetTaskID, GetRetryCount, GetMaxRetry and
// GetQueueName describe it, and its ResultWriter works.
func (o *Outbox) Handler(next asynq.Handler) asynq.Handler { return o.handler(o.main, next) }

// HandlerFor is Handler for a server with its own Config. Call it once for each server of the process.
// NewOutbox needs the queues of all of them, and those to which the process only enqueues.
func (o *Outbox) HandlerFor(config asynq.Config, next asynq.Handler) (asynq.Handler, error) {
	server, err := o.newLocalServer(config)
	if err != nil {
		return nil, err
	}
	return o.handler(server, next), nil
}

func (o *Outbox) handler(server *localServer, next asynq.Handler) asynq.Handler {
	server.added.Do(func() { o.addServer(server) })
	return asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
		if o.isStrippedRetry(ctx, task) {
			o.log.Info("skipped a retry from a server before Asynq 0.26, a relay sends the task again",
				"task_type", task.Type())
			return nil
		}
		if a, ok := arrivalOf(ctx, task); ok && !o.nested(ctx, task) {
			switch own, err := o.owns(ctx, a); {
			case err != nil:
				return err
			case own:
				return o.deliver(ctx, server, task, a, next)
			}
		}
		return next.ProcessTask(ctx, task)
	})
}

// nested reports whether an outer Handler has taken the row. A middleware between the two can
// replace the context or the task.
func (o *Outbox) nested(ctx context.Context, task *asynq.Task) bool {
	_, running := o.running.Load(task)
	return running || hint.From(ctx).Task != nil
}

// deliver takes the row of a task, runs next and records the outcome.
func (o *Outbox) deliver(
	ctx context.Context, server *localServer, task *asynq.Task, a arrival, next asynq.Handler,
) error {
	o.running.Store(task, true)
	defer o.running.Delete(task)
	c := &call{outbox: o, server: server, ctx: ctx, task: task, arrival: a, next: next}
	err := server.work(ctx, c)
	panicErr, panicked := errors.AsType[panicError](c.err)
	switch {
	case !c.ran && o.enqueuedAgain(ctx, a):
		return next.ProcessTask(ctx, task)
	case err != nil && !o.released(a.message):
		return fmt.Errorf("asynq: the task is owed and will be sent again: call Outbox.Run beside the server: %w", err)
	case !c.ran:
		return o.refused(ctx, task, a, next)
	case c.stopped:
		o.keepResult(a)
		o.dropCompleted(ctx, a)
	case panicked:
		panic(string(panicErr)) // for Asynq and for middleware around the Handler
	}
	// Asynq counts an error, shows it and calls the ErrorHandler. Its own retry brings a
	// message with an old claim.
	return c.err
}

// work gives a task to the worker. Only a success without a key may be recorded later. Otherwise Asynq
// could repeat the task, or a client could use its key, before the row has changed.
func (s *localServer) work(ctx context.Context, c *call) error {
	var recorded <-chan struct{}
	s.pending.enter()
	defer func() { s.pending.leave(recorded) }()
	ctx = hint.With(ctx, func(h *hint.Hints) {
		h.Task = c.receive
		h.Recorded = &recorded
	})
	err := s.worker.Deliver(ctx, c.arrival.message)
	if recorded != nil && !c.plainSuccess {
		<-recorded
	}
	return err
}

const storeTimeout = 5 * time.Second

// released leaves a task that arrived after the end of Run to another process.
func (o *Outbox) released(message waybill.Message) bool {
	if !o.ended.Load() {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()
	_, err := o.store.Release(ctx, []waybill.Message{message}, 0)
	return err == nil
}
