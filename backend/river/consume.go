package river

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"

	"github.com/riverqueue/river/rivertype"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/text/quiet"
)

const (
	requestTimeout = 30 * time.Second
	// closeTimeout limits the wait for the last fetch, and the time to record the last outcomes.
	closeTimeout = 5 * time.Second
	// pollInterval is the time between two polls, and the wait after an error.
	pollInterval = time.Second
)

// Consume runs Waybill's jobs in a queue. All calls together use up to 4 extra database connections.
// It changes no job of another kind, and never becomes River's leader. When handle returns an
// error, the job is discarded and kept with the error for a day.
func (b *Backend) Consume(ctx context.Context, queue string, slots int, handle backend.Handler) error {
	if err := b.validate(queue, slots); err != nil {
		return err
	}
	log := b.log.With("queue", queue)
	c := &consumer{
		backend: b, queue: queue, handle: handle, log: log, quiet: quiet.Logger(log),
		running:  make(chan struct{}, slots),
		due:      clock.NewSignal(),
		freed:    clock.NewSignal(),
		outcomes: make(chan outcome, maxOutcomes),
	}
	if err := b.join(ctx, c); err != nil {
		return fmt.Errorf("connect to River in %s: %w", b.place(), err)
	}
	life, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	var recorder sync.WaitGroup
	select {
	case <-ctx.Done():
	case <-c.shared.ready:
		recorder.Go(func() { c.record(life) })
		c.fetchAndRun(ctx)
	}
	close(c.outcomes)
	defer time.AfterFunc(b.closeTimeout, abort).Stop()
	recorder.Wait()
	b.leave(life, c)
	return nil
}

// consumer is one call of Consume.
type consumer struct {
	backend *Backend
	shared  *shared
	queue   string
	handle  backend.Handler
	log     *slog.Logger
	quiet   *slog.Logger // for warnings that repeat

	running  chan struct{} // has one element for each running job
	due      clock.Signal  // a fetch may find a job
	freed    clock.Signal  // a job has ended
	outcomes chan outcome  // not recorded yet
}

// run handles a job. After ctx has ended, it returns the job to the queue.
func (c *consumer) run(ctx context.Context, j job) (result outcome) {
	if ctx.Err() != nil {
		return outcome{ID: j.ID, State: rivertype.JobStateAvailable}
	}
	defer func() {
		if value := recover(); value != nil {
			c.log.WarnContext(ctx, "discarded a job after a panic", "job_id", j.ID, "panic", value)
			result = discarded(j, fmt.Sprint(value), string(debug.Stack()))
		}
	}()
	var message waybill.Message
	if err := json.Unmarshal(j.Args, &message); err != nil {
		c.log.WarnContext(ctx, "dropped a job that is not a message", "job_id", j.ID, "bytes", len(j.Args), "error", err)
	} else if err := c.handle(ctx, message); err != nil {
		return discarded(j, err.Error(), "")
	}
	return outcome{ID: j.ID, State: rivertype.JobStateCompleted}
}
