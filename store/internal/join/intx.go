package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/txchain"
)

// Tx is a transaction of either driver.
type Tx struct {
	Exec             func(ctx context.Context, statement string) error
	Commit, Rollback func(context.Context) error
}

// InTx is that of both wrappers. begin starts a transaction on the pool, and adapt gives it the same methods.
func (f *Finder) InTx(
	ctx context.Context, begin func() (waybill.Tx, error), adapt func(waybill.Tx) Tx, run func(context.Context) error,
) error {
	call, err := f.Enter(ctx)
	if err == nil && call.Tx != nil {
		return f.nest(ctx, call, adapt(call.Tx), run)
	}
	call.Leave()
	if err != nil {
		return err
	}
	begun, err := begin()
	if err != nil {
		return err
	}
	link, tx, isCommitted := &txchain.Link{Context: ctx, Tx: begun, Pool: f.Pool}, adapt(begun), false
	turnOf(link)
	defer func() { // even after a panic
		_ = tx.Rollback(ctx) // does nothing after a commit
		link.End(isCommitted)
	}()
	if err = link.Run(run); err == nil {
		err = tx.Commit(ctx)
	}
	isCommitted = err == nil
	return err
}

// UndoTimeout limits the statements that follow a failure, because they also run if the context has ended.
const UndoTimeout = 10 * time.Second

var (
	errShared = errors.New("another goroutine, or a call with the outer context, has used it during this nested transaction")
	errUndo   = errors.New("the nested transaction has not completed")
)

// nest is InTx inside another transaction. Without the savepoint, a caller that handles the error of run would commit
// half of its writes.
func (f *Finder) nest(ctx context.Context, call Call, outer Tx, run func(context.Context) error) (err error) {
	savepoint, err := f.Savepoint(ctx, call, outer)
	if err != nil {
		return err
	}
	err = errUndo // if run panics
	defer func() { err = savepoint.End(err) }()
	return run(savepoint.Link)
}

// Savepoint is a transaction inside another one.
type Savepoint struct {
	Link *txchain.Link // the context of the calls that are part of it

	outer  Tx
	number int
	noted  *txchain.Savepoint
}

// Savepoint begins one in the transaction of a call, and leaves that call.
func (f *Finder) Savepoint(ctx context.Context, call Call, outer Tx) (*Savepoint, error) {
	defer call.Leave()
	s := &Savepoint{Link: &txchain.Link{Context: ctx, Tx: call.Tx, Pool: f.Pool}, outer: outer, number: reserveNumber()}
	if err := outer.Exec(call.Context, s.name()); err != nil {
		numbersInUse.Delete(s.number)
		return nil, fmt.Errorf("begin a nested transaction: %w", err)
	}
	s.Link.Turn.Store(call.Turn)
	s.noted = txchain.Open(s.Link)
	return s, nil
}

func (s *Savepoint) name() string { return fmt.Sprint("SAVEPOINT waybill_nested_", s.number) }

// Undo is End for a caller that doesn't have an error of its own.
func (s *Savepoint) Undo() error {
	if err := s.End(errUndo); err != errUndo {
		return err
	}
	return nil
}

// End keeps the savepoint's writes if failure is nil. Otherwise it undoes them, and returns failure with any error of its
// own. It can only be called once.
func (s *Savepoint) End(failure error) (err error) {
	defer numbersInUse.Delete(s.number)
	isKept := false
	defer func() { s.Link.End(isKept) }()
	ctx, closing, undoErr := s.noted.Close()
	if err = cmp.Or(failure, undoErr, closing.Unfinished); err == nil {
		if closing.IsInnermost { // otherwise it can stay until the commit
			err = s.outer.Exec(ctx, "RELEASE "+s.name())
		}
		if isKept = err == nil; isKept {
			return nil
		}
		err = fmt.Errorf("end a nested transaction: %w", err)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), UndoTimeout)
	defer cancel()
	if closing.IsShared {
		undoErr = errShared
	}
	for _, undo := range []string{"ROLLBACK TO ", "RELEASE "} {
		if undoErr == nil {
			undoErr = s.outer.Exec(ctx, undo+s.name())
		}
	}
	if undoErr != nil {
		// Otherwise the commit would succeed without some writes. After a deadlock, MySQL has dropped the earlier ones.
		_ = s.outer.Rollback(ctx)
		err = errors.Join(err, fmt.Errorf("the outer transaction has been rolled back too: %w", undoErr))
	}
	return err
}

// numbersInUse has the numbers of this process's open savepoints. They have to differ, because MySQL replaces an outer
// savepoint of the same name. They are reused, because each new name is a new entry in the database's query statistics.
var numbersInUse sync.Map

func reserveNumber() int {
	for number := 1; ; number++ {
		if _, isInUse := numbersInUse.LoadOrStore(number, true); !isInUse {
			return number
		}
	}
}
