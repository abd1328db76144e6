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

const undoTimeout = 10 * time.Second

var errShared = errors.New("another goroutine, or a call with the outer context, has used it during this InTx")

// nest is InTx inside another transaction. Without the savepoint, a caller that handles the error of run would commit
// half of its writes.
func (f *Finder) nest(ctx context.Context, call Call, outer Tx, run func(context.Context) error) (err error) {
	number := reserveNumber()
	defer numbersInUse.Delete(number)
	name := fmt.Sprint("SAVEPOINT waybill_nested_", number)
	link := &txchain.Link{Context: ctx, Tx: call.Tx, Pool: f.Pool}
	link.Turn.Store(call.Turn)
	savepoint, err := func() (*txchain.Savepoint, error) {
		defer call.Leave()
		if err := outer.Exec(call.Context, name); err != nil {
			return nil, err
		}
		return txchain.Open(link), nil
	}()
	if err != nil {
		return fmt.Errorf("begin a nested transaction: %w", err)
	}
	hasReturned := false

	defer func() { // even after a panic
		defer func() { link.End(hasReturned && err == nil) }()
		ctx, closing, undoErr := savepoint.Close()
		if err = cmp.Or(err, undoErr); hasReturned && err == nil {
			if !closing.IsInnermost { // it can stay until the commit
				return
			}
			if err = outer.Exec(ctx, "RELEASE "+name); err == nil {
				return
			}
			err = fmt.Errorf("end a nested transaction: %w", err)
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
		defer cancel()
		if closing.IsShared {
			undoErr = errShared
		}
		for _, undo := range []string{"ROLLBACK TO ", "RELEASE "} {
			if undoErr == nil {
				undoErr = outer.Exec(ctx, undo+name)
			}
		}
		if undoErr != nil {
			// Otherwise the commit would succeed without some writes. After a deadlock, MySQL has dropped the earlier ones.
			_ = outer.Rollback(ctx)
			err = errors.Join(err, fmt.Errorf("the outer transaction has been rolled back too: %w", undoErr))
		}
	}()
	err = run(link)
	hasReturned = true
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
