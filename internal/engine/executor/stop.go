package executor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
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

// lifetime is how a worker starts and stops, and the work that its stop has to wait for. The contexts are set when
// started is closed.
type lifetime struct {
	started, ended chan struct{} // closed by Run
	leaving        chan struct{} // closed when the worker waits for its receivers no longer

	running  atomic.Int64  // receivers that have not returned
	held     sync.Map      // claims of runs without a recorded outcome
	unacked  chan struct{} // one element for each outcome that is not recorded yet
	unfired  chan struct{} // replaces unacked for failures with an event, so that these leave room for successes
	stranded atomic.Bool   // the stop has cancelled a run, and could not release its row
	left     atomic.Bool   // receivers are still running, but none of them holds a row

	stopping    context.Context // ends when the worker takes nothing more
	runs        context.Context // ends when runs are cancelled
	writes      context.Context // ends when the worker waits for the database no longer
	cancelRuns  context.CancelCauseFunc
	cancelWrite context.CancelFunc

	mu         sync.Mutex
	closed     bool           // no more deliveries are counted
	deliveries sync.WaitGroup // with a slot or with an outcome to record
}

func newLifetime(slots int) *lifetime {
	room := max(4*slots, 200) // slots don't wait for commits, so in an outage this limit holds them back
	return &lifetime{
		started: make(chan struct{}), ended: make(chan struct{}), leaving: make(chan struct{}),
		unacked: make(chan struct{}, room), unfired: make(chan struct{}, room),
	}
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

// enter makes Run wait until exit is called. It fails once the worker has stopped taking messages.
func (l *lifetime) enter() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.deliveries.Add(1)
	}
	return !l.closed
}

func (l *lifetime) exit() { l.deliveries.Done() }

// background finishes a delivery after its slot. It waits while too many are not finished.
func (l *lifetime) background(firesEvent bool, finish func()) {
	limit := l.unacked
	if firesEvent {
		limit = l.unfired
	}
	limit <- struct{}{}
	l.deliveries.Go(func() {
		defer func() { <-limit }()
		finish()
	})
}

// claimKey identifies a claim of this worker.
type claimKey struct{ id, claimedAt int64 }

func keyOf(claim waybill.Message) claimKey {
	return claimKey{claim.DeliveryID, claim.ClaimedAt.UnixMicro()}
}

func (l *lifetime) hold(claim waybill.Message)  { l.held.Store(keyOf(claim), true) }
func (l *lifetime) letGo(claim waybill.Message) { l.held.Delete(keyOf(claim)) }

func (l *lifetime) holds(claim waybill.Message) bool {
	_, found := l.held.Load(keyOf(claim))
	return found
}

// runningWithRows doesn't count the receivers that a stop has left behind. Otherwise the worker's row in the process
// table would stay, like that of a killed worker.
func (l *lifetime) runningWithRows() int {
	if l.left.Load() {
		return 0
	}
	return int(l.running.Load())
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
func (l *lifetime) drain(done <-chan error, wait time.Duration, log *slog.Logger) error {
	if err, ok := receive(done, wait); ok {
		return err
	}
	l.cancelRuns(waybill.ErrStopping)
	if err, ok := receive(done, returnWait); ok {
		return err
	}
	if n := l.running.Load(); n > 0 {
		return l.leaveRuns(n)
	}
	if err, ok := receive(done, writeWait); ok {
		return err
	}
	l.cancelWrite()
	if err, ok := receive(done, closeWait); ok {
		return err
	}
	log.Warn("stopped although the database or the queue did not answer, unfinished deliveries wait for their leases")
	return nil
}

// leaveRuns releases the rows of n receivers that have not returned. Otherwise each would wait for its lease and count
// as a lost run, so that a few deploys would fail it as a crash. Only the exit of the process ends these receivers, so
// the release has a delay, and the error tells the program to exit.
func (l *lifetime) leaveRuns(n int64) error {
	close(l.leaving)
	for end := time.Now().Add(leaveWait); l.holdsRows() && time.Now().Before(end); {
		time.Sleep(10 * time.Millisecond)
	}
	const text = "%s did not return after being cancelled: exit the process now, because "
	receivers := words.Count(n, "receiver", "receivers")
	if l.holdsRows() || l.stranded.Load() {
		return fmt.Errorf(text+"the deliveries start again, at the latest when their leases end", receivers)
	}
	l.left.Store(true)
	return fmt.Errorf(text+"the deliveries start again in %s", receivers, exitWait)
}

// holdsRows reports whether the outcome of a run has yet to be recorded.
func (l *lifetime) holdsRows() bool {
	for range l.held.Range {
		return true
	}
	return false
}

func receive[T any](c <-chan T, wait time.Duration) (value T, ok bool) {
	select {
	case value = <-c:
		return value, true
	case <-time.After(wait):
		return value, false
	}
}
