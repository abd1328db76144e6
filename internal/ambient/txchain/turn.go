package txchain

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/waybill-go/waybill/internal/base/clock"
)

// A transaction has one connection, and the drivers panic or mix up their answers if two goroutines use it at once. So
// Waybill's calls take turns. A turn lasts for one call, and ends before the program gets control, because a goroutine
// would otherwise wait for itself. Where only such a wait would help, as for open rows, the result is an error. Targets
// functions are the exception: they run in the middle of Fire, so their context shares its turn.

// Turn is the right to use one transaction.
type Turn struct {
	// Home is the join.Home of a store that knows the transaction to be on its database.
	Home atomic.Value

	taken  chan struct{}
	holder atomic.Pointer[holding]

	// Only the holder uses these.
	rows       Rows
	savepoints []*Savepoint // the open ones, innermost last
}

// turns has weak pointers, because Waybill doesn't see the end of every transaction.
var turns sync.Map

// TurnOf returns the turn in a driver's transaction, which has to be a pointer. For nil, it returns a turn that nobody
// shares.
func TurnOf(handle any) *Turn {
	for {
		known, isKnown := turns.Load(handle)
		if isKnown {
			if t := known.(weak.Pointer[Turn]).Value(); t != nil {
				return t
			}
			turns.CompareAndDelete(handle, known)
		}
		t := &Turn{taken: make(chan struct{}, 1)}
		if handle == nil {
			return t
		}
		pointer := weak.Make(t)
		if _, isKnown = turns.LoadOrStore(handle, pointer); !isKnown {
			runtime.AddCleanup(t, func(handle any) { turns.CompareAndDelete(handle, pointer) }, handle)
			return t
		}
	}
}

// holding is the context of a turn's holder. Calls that get it share the turn.
type holding struct {
	context.Context
	turn *Turn
}

func (h *holding) Value(key any) any {
	if key == h.turn {
		return h
	}
	return h.Context.Value(key)
}

func (h *holding) leave() {
	h.turn.holder.Store(nil)
	<-h.turn.taken
}

// Nothing is the function leave of a call that has no turn to give back.
func Nothing() {}

// longestWait is for a context without a deadline. It is long, because the call before may be a slow query.
const longestWait = 5 * time.Minute

// await waits for the turn until wait ends. leave is never nil.
func (t *Turn) await(ctx, wait context.Context) (_ context.Context, leave func(), err error) {
	if h := t.holder.Load(); h != nil && ctx.Value(t) == h {
		return ctx, Nothing, nil
	}
	select {
	case t.taken <- struct{}{}:
	default: // a free turn is also for a context that has ended
		wait, cancel := context.WithTimeout(wait, longestWait)
		defer cancel()
		select {
		case t.taken <- struct{}{}:
		case <-wait.Done():
			return ctx, Nothing, fmt.Errorf("%w: wait for another call: %w", ErrBusy, context.Cause(wait))
		}
	}
	h := &holding{ctx, t}
	t.holder.Store(h)
	return h, h.leave, nil
}

var (
	// ErrBusy is the cause of all errors about a program that does two things at once in one transaction.
	ErrBusy = errors.New("the transaction is busy")
	// ErrRolledBack is for a context that has outlived its transaction or savepoint.
	ErrRolledBack = errors.New("the context's transaction has been rolled back: " +
		"pass waybill.WithTx(ctx, nil) if the work should happen anyway")

	errRowsOpen = fmt.Errorf("%w: close the rows of each query before the next call, also in other goroutines", ErrBusy)
)

// Enter waits for the turn, and returns the context for the call. Call leave even after an error.
func (t *Turn) Enter(ctx context.Context) (_ context.Context, leave func(), err error) {
	ctx, leave, err = t.await(ctx, ctx)
	if err != nil {
		return ctx, leave, err
	}
	for link := range Links(ctx) {
		if link.IsRolledBack() && link.Turn.Load() == t { // after a savepoint, the driver would accept the call
			return ctx, leave, ErrRolledBack
		}
	}
	if t.hasOpenRows(ctx) {
		return ctx, leave, errRowsOpen
	}
	for _, s := range t.savepoints {
		s.isShared = s.isShared || !s.contains(ctx)
	}
	return ctx, leave, nil
}

// CleanUp runs a function that frees something early, which the end of the transaction would free too. That changes no
// data, so it doesn't affect savepoints. It does nothing while rows are open, because it would break them.
func (t *Turn) CleanUp(ctx context.Context, free func() error) error {
	_, leave, err := t.await(ctx, context.WithoutCancel(ctx))
	defer leave()
	if err != nil || (t.rows.IsOpen != nil && t.rows.IsOpen()) {
		return err
	}
	return free()
}

// Rows is a result that occupies the connection after its call has returned.
type Rows struct {
	IsOpen func() bool
	// IsOneRow makes other calls wait, because the program reads a single row at once.
	IsOneRow bool
	// Abort closes the result from any goroutine, after any read that is under way. It is nil if the driver does that
	// at the end of the transaction.
	Abort func()
}

// NoteRows keeps other calls out while the rows are open. Only the holder may call it.
func (t *Turn) NoteRows(rows Rows) { t.rows = rows }

// oneRowWait ends the wait of a goroutine that hasn't scanned its own row.
const oneRowWait = 10 * time.Second

func (t *Turn) hasOpenRows(ctx context.Context) bool {
	for waited := time.Duration(0); t.rows.IsOpen != nil && t.rows.IsOpen(); {
		pause := 100*time.Microsecond + waited/4 // sql.Row has no way to signal its Scan
		if waited += pause; !t.rows.IsOneRow || waited > oneRowWait || !clock.Sleep(ctx, pause) {
			return true
		}
	}
	t.rows = Rows{}
	return false
}
