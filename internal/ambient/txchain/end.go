package txchain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// endWait limits how long the end of a transaction waits for a call of another goroutine.
const endWait = 30 * time.Second

var (
	errStillRunning = errors.New("another goroutine is still using it: wait for your goroutines before you return")
	errStillNested  = fmt.Errorf("%w: a nested InTx is still running, or a Begin hasn't ended: "+
		"wait for your goroutines, and commit or roll back before you return", ErrBusy)
)

// seizure is the turn of the code that ends a link.
type seizure struct {
	ctx   context.Context
	leave func()
	err   error
}

// seize takes the turn until End, so that the program's other goroutines wait for the outcome. Only the goroutine that
// ends the link may call it.
func (l *Link) seize(isSavepoint bool) *seizure {
	if l.seized != nil {
		return l.seized
	}
	t, s := l.Turn.Load(), new(seizure)
	l.seized = s
	wait, cancel := context.WithTimeoutCause(context.WithoutCancel(l), endWait, errStillRunning)
	defer cancel()
	if s.ctx, s.leave, s.err = t.await(l, wait); s.err != nil {
		return s
	}
	if !isSavepoint && t.rows.Abort == nil {
		t.rows.IsOneRow = false // the driver closes it, so there is no need to wait
	}
	switch isOpen := t.hasOpenRows(wait); {
	case isOpen && t.rows.Abort != nil:
		aborted := make(chan struct{})
		go func(abort func()) {
			defer close(aborted)
			abort()
		}(t.rows.Abort)
		select {
		case <-aborted:
		case <-wait.Done(): // the source of a CopyFrom can block for ever
		}
		fallthrough
	case isOpen && isSavepoint:
		s.err = errRowsOpen
	}
	return s
}

// Run calls f with a link for a transaction that the caller has begun, and has given a Turn. Afterwards, even after a
// panic, the caller has the turn. It has to commit or roll back, and then call End.
func (l *Link) Run(f func(context.Context) error) (err error) {
	defer func() {
		if _, busy := Seize(l); err == nil {
			err = busy
		}
	}()
	return f(l)
}

// Seize is for a function of Run that has more to do after the program has returned. It returns the context for that, and
// an error if the transaction must not commit. It does nothing unless ctx is that of Run.
func Seize(ctx context.Context) (context.Context, error) {
	l := innermost(ctx)
	if l == nil || l.Pool == nil || l.Turn.Load() == nil {
		return ctx, nil
	}
	s := l.seize(false)
	if s.err == nil && slices.ContainsFunc(l.Turn.Load().savepoints, l.isAround) {
		s.err = errStillNested
	}
	return s.ctx, s.err
}

// isAround leaves out the savepoints that were open before the link, as in a test that runs in one transaction.
func (l *Link) isAround(s *Savepoint) bool { return !l.OfReceiver || !s.contains(l) }

// End records the outcome, and gives back the turn.
func (l *Link) End(isCommitted bool) {
	l.isCommitted.Store(isCommitted)
	l.isRolledBack.Store(!isCommitted)
	if l.seized != nil {
		l.seized.leave()
	}
}

// Nested is a transaction that stands for a savepoint. The program has no context for such a savepoint, so a call is
// inside it if it uses this transaction.
type Nested interface{ SavepointLink() *Link }

// Savepoint is a nested InTx or Begin.
type Savepoint struct {
	link     *Link
	isShared bool
}

// Open notes a savepoint, whose link has the Turn. Only the holder may call it.
func Open(link *Link) *Savepoint {
	t, s := link.Turn.Load(), &Savepoint{link: link}
	t.savepoints = append(t.savepoints, s)
	return s
}

// Closing is what the end of a savepoint has to consider.
type Closing struct {
	// IsInnermost is false if a release would also end the savepoint of another goroutine.
	IsInnermost bool
	// IsShared is true if a call from outside has used the transaction meanwhile. A rollback would undo that call too.
	IsShared bool
	// Unfinished is set if a savepoint inside this one is still open. Its rollback would undo a part of what this one keeps.
	Unfinished error
}

// Close takes the turn until the link's End.
func (s *Savepoint) Close() (context.Context, Closing, error) {
	seized, t := s.link.seize(true), s.link.Turn.Load()
	if seized.err != nil { // the savepoint stays open, so the transaction can't commit
		return seized.ctx, Closing{}, seized.err
	}
	i := slices.Index(t.savepoints, s)
	t.savepoints = slices.Delete(t.savepoints, i, i+1)
	closing := Closing{IsInnermost: i == len(t.savepoints), IsShared: s.isShared}
	if slices.ContainsFunc(t.savepoints[i:], func(later *Savepoint) bool { return s.contains(later.link) }) {
		closing.Unfinished = errStillNested
	}
	return seized.ctx, closing, nil
}

func (s *Savepoint) contains(ctx context.Context) bool {
	for link := innermost(ctx); link != nil; link = innermost(link.Context) {
		if nested, isNested := link.Tx.(Nested); link == s.link || (isNested && s.contains(nested.SavepointLink())) {
			return true
		}
	}
	return false
}
