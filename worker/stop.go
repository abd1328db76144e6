package worker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
)

const (
	startWait  = 5 * time.Second // of Deliver for Run, because a program may start both side by side
	returnWait = 2 * time.Second // for receivers to return after they were cancelled
	writeWait  = time.Second     // for their outcomes
	closeWait  = 4 * time.Second // for transactions and queues to end
)

// lifetime is how a worker starts and stops. The contexts are set when started is closed.
type lifetime struct {
	started, ended chan struct{} // closed by Run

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
	close(l.started)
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
func (w *Worker) background(finish func()) { w.backgroundWithin(w.unacked, finish) }

// backgroundWithin is background with another limit.
func (w *Worker) backgroundWithin(limit chan struct{}, finish func()) {
	limit <- struct{}{}
	w.deliveries.Go(func() {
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
func (w *Worker) drain(done <-chan error) error {
	if err, ok := receive(done, w.config.Drain); ok {
		return err
	}
	w.cancelRuns(waybill.ErrStopping)
	if err, ok := receive(done, returnWait); ok {
		return err
	}
	if n := w.running.Load(); n > 0 {
		return fmt.Errorf("%d receivers did not return when they were cancelled: their rows wait for their leases", n)
	}
	if err, ok := receive(done, writeWait); ok {
		return err
	}
	w.cancelWrite()
	if err, ok := receive(done, closeWait); ok {
		return err
	}
	w.log.Warn("stopped although the database or the queue did not answer, unfinished deliveries wait for their leases")
	return nil
}

func receive(done <-chan error, wait time.Duration) (err error, ok bool) {
	select {
	case err := <-done:
		return err, true
	case <-time.After(wait):
		return nil, false
	}
}
