package executor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/text/words"
)

const (
	startWait  = 5 * time.Second // of Deliver for Run, because a program may start both side by side
	returnWait = 2 * time.Second // for receivers to return after they were cancelled
	writeWait  = time.Second     // for their outcomes
	closeWait  = 4 * time.Second // for transactions and queues to end

	leaveWait = 2 * time.Second  // for the releases of runs whose receivers have not returned
	exitWait  = 10 * time.Second // for the process to exit, before those deliveries start again
)

// lifetime is how a worker starts and stops. The contexts are set when started is closed.
type lifetime struct {
	started, ended chan struct{} // closed by Run
	leaving        chan struct{} // closed when the worker waits for its receivers no longer

	stranded atomic.Bool // the stop has cancelled a run, and could not release its row
	left     atomic.Bool // receivers are still running, but none of them holds a row

	stopping    context.Context // ends when the worker takes nothing more
	runs        context.Context // ends when runs are cancelled
	writes      context.Context // ends when the worker waits for the database no longer
	cancelRuns  context.CancelCauseFunc
	cancelWrite context.CancelFunc

	mu         sync.Mutex
	closed     bool           // no more deliveries are counted
	deliveries sync.WaitGroup // with a slot or with an outcome to record
}

// begin starts the only lifetime of a worker.
func (l *lifetime) begin(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stopping != nil {
		return errors.New("worker: Run has already been called: make a new Worker")
	}
	l.stopping = ctx
	l.runs, l.cancelRuns = context.WithCancelCause(context.WithoutCancel(ctx))
	l.writes, l.cancelWrite = context.WithCancel(context.WithoutCancel(ctx))
	return nil
}

// awaitRun returns an error if Run has not begun or has returned.
func (l *lifetime) awaitRun(ctx context.Context) error {
	if !isClosed(l.started) {
		ctx, cancel := context.WithTimeout(ctx, startWait)
		defer cancel()
		select {
		case <-l.started:
		case <-ctx.Done():
		}
	}
	switch {
	case isClosed(l.ended):
		return errors.New("the worker has stopped")
	case !isClosed(l.started):
		return errors.New("the worker is not running: call Worker.Run")
	}
	return nil
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// enter counts a delivery that Run has to wait for, unless the worker stops.
func (l *lifetime) enter() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.deliveries.Add(1)
	}
	return !l.closed
}

// background finishes a delivery after its slot. It waits while too many are not finished.
func (e *Executor) background(finish func()) { e.backgroundWithin(e.unacked, finish) }

// backgroundWithin is background with another limit.
func (e *Executor) backgroundWithin(limit chan struct{}, finish func()) {
	limit <- struct{}{}
	e.deliveries.Go(func() {
		defer func() { <-limit }()
		finish()
	})
}

// awaitDeliveries waits until no slot is in use and all outcomes are recorded.
func (l *lifetime) awaitDeliveries() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.deliveries.Wait()
}

// drain lets receivers finish and then cancels them. done has the result when the last
// outcome is recorded. The time of each step is limited.
func (e *Executor) drain(done <-chan error) error {
	if err, ok := receive(done, e.config.Drain); ok {
		return err
	}
	e.cancelRuns(waybill.ErrStopping)
	if err, ok := receive(done, returnWait); ok {
		return err
	}
	if n := e.running.Load(); n > 0 {
		return e.leave(n)
	}
	if err, ok := receive(done, writeWait); ok {
		return err
	}
	e.cancelWrite()
	if err, ok := receive(done, closeWait); ok {
		return err
	}
	e.log.Warn("stopped although the database or the queue did not answer, unfinished deliveries wait for their leases")
	return nil
}

// leave releases the rows of n receivers that have not returned. Otherwise each would wait for its lease and count as a
// lost run, so that a few deploys would fail it as a crash. Only the exit of the process ends these receivers, so the
// release has a delay, and the error tells the program to exit.
func (e *Executor) leave(n int64) error {
	close(e.leaving)
	for end := time.Now().Add(leaveWait); e.holdsRows() && time.Now().Before(end); {
		time.Sleep(10 * time.Millisecond)
	}
	const text = "%s did not return after being cancelled: exit the process now, because "
	receivers := words.Count(n, "receiver", "receivers")
	if e.holdsRows() || e.stranded.Load() {
		return fmt.Errorf(text+"the deliveries start again, at the latest when their leases end", receivers)
	}
	e.left.Store(true)
	return fmt.Errorf(text+"the deliveries start again in %s", receivers, exitWait)
}

// holdsRows reports whether the outcome of a run has yet to be recorded.
func (e *Executor) holdsRows() bool {
	for range e.held.Range {
		return true
	}
	return false
}

func receive(done <-chan error, wait time.Duration) (err error, ok bool) {
	select {
	case err := <-done:
		return err, true
	case <-time.After(wait):
		return nil, false
	}
}
