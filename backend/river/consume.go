package river

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river/rivertype"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/quiet"
)

const (
	requestTimeout = 30 * time.Second
	// closeTimeout limits the wait for the last fetch, and the time to record the last outcomes.
	closeTimeout = 5 * time.Second
	// pollInterval is the time between two fetches without a notification, and the wait after an error.
	pollInterval = time.Second
)

// Consume runs Waybill's jobs in a queue, with up to 4 extra database connections. It changes no
// job of another kind, and never becomes River's leader. When handle returns an error, the job
// is discarded and kept with the error for a day.
func (b *Backend) Consume(ctx context.Context, queue string, slots int, handle backend.Handler) error {
	if err := b.validate(queue, slots); err != nil {
		return err
	}
	life, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	pool, err := b.newPool(life)
	if err != nil {
		return fmt.Errorf("connect to River in %s: %w", b.place(), err)
	}
	log := b.log.With("queue", queue)
	c := &consumer{
		backend: b, pool: pool, queue: queue, handle: handle, log: log, quiet: quiet.Logger(log),
		running: make(chan struct{}, slots), due: make(chan struct{}, 1), outcomes: make(chan outcome, maxOutcomes),
	}
	var parts sync.WaitGroup
	if c.awaitTables(ctx) {
		parts.Go(func() { c.listen(ctx) })
		parts.Go(func() { c.maintain(ctx) })
		parts.Go(func() { c.record(life) })
		c.fetchAndRun(ctx)
	}
	close(c.outcomes)
	defer time.AfterFunc(b.closeTimeout, abort).Stop()
	parts.Wait()
	pool.Close()
	return nil
}

// consumer is one call of Consume.
type consumer struct {
	backend *Backend
	pool    *pgxpool.Pool
	queue   string
	handle  backend.Handler
	log     *slog.Logger
	quiet   *slog.Logger // for warnings that repeat

	running  chan struct{} // has one element for each running job
	due      chan struct{} // signals that a fetch may find a job
	outcomes chan outcome  // not recorded yet
}

// awaitTables waits for the database and for River's tables. It returns false if ctx ends first.
func (c *consumer) awaitTables(ctx context.Context) bool {
	for wait := 100 * time.Millisecond; ; wait = min(2*wait, 5*time.Second) {
		request, cancel := context.WithTimeout(ctx, requestTimeout)
		err := c.backend.checkTables(request, c.pool)
		cancel()
		if err == nil {
			return true
		}
		c.warn(ctx, "river client did not start, trying again", err)
		if !sleep(ctx, wait) {
			return false
		}
	}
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

// warn logs an error, unless it is nil or ctx has ended.
func (c *consumer) warn(ctx context.Context, message string, err error) {
	if err != nil && ctx.Err() == nil {
		c.quiet.WarnContext(ctx, message, "error", err)
	}
}

// sleep reports whether ctx has not ended.
func sleep(ctx context.Context, length time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(length):
	}
	return ctx.Err() == nil
}
