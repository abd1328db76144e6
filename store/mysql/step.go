package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// step is one call of the store: a transaction on one of its connections, or a savepoint in the caller's transaction.
//
// A step locks rows, decides in Go, and then writes. It buffers its writes until the next read or the commit, so a
// typical step takes two round trips: "BEGIN; SELECT … FOR UPDATE", and "UPDATE …; COMMIT". A step that only reads
// doesn't have a transaction.
type step struct {
	ctx     context.Context
	db      *database
	session session
	bounds  bounds

	begun     bool
	sentBegin bool
	unsent    []request
	inserted  []insertion
	dedupe    *dedupeKeys // set by deliveriesOf
	err       error       // of a statement that could not be built
	notified  []string    // lanes, for the commit
	addsRows  bool        // makes the watch look after the commit
}

// bounds are the statements around the writes of a step.
type bounds struct{ begin, commit, undo []string }

var ownTransaction = bounds{[]string{"BEGIN"}, []string{"COMMIT"}, []string{"ROLLBACK"}}

// inStep calls f in a step. what describes the call in errors.
func inStep[T any](ctx context.Context, d *database, what string, f func(*step) (T, error)) (T, error) {
	var result, none T
	err := d.step(ctx, func(s *step) (err error) {
		result, err = f(s)
		return err
	})
	if err != nil {
		return none, fmt.Errorf("%s: %w", what, err)
	}
	return result, nil
}

func (d *database) step(ctx context.Context, f func(*step) error) error {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	switch err := d.awaitCheck(ctx); {
	case err != nil:
		return err
	case d.bound != nil:
		return d.savepoint(ctx, f)
	case d.call == sideLookup:
		return d.repeatIfSilent(ctx, f)
	}
	return d.ownStep(ctx, f)
}

// silentAfter is when a lookup tries another connection, because the program holds its locks while it waits.
const silentAfter = time.Second

// firstTry outlasts ctx, because the driver would otherwise close the reserve whenever a caller gives up.
func firstTry(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), silentAfter)
}

// repeatIfSilent is for lookups that are safe to repeat. Each try gets twice as long, in case the server is only slow.
func (d *database) repeatIfSilent(ctx context.Context, f func(*step) error) error {
	try, cancel := firstTry(ctx)
	for limit := 2 * silentAfter; ; limit *= 2 {
		err := d.ownStep(try, f)
		// The driver reports a bad connection instead of the deadline if that passes just as it begins to write.
		isOutOfTime := errors.Is(err, context.DeadlineExceeded) || (err != nil && try.Err() != nil)
		cancel()
		if ctx.Err() != nil || !isOutOfTime {
			return err
		}
		try, cancel = context.WithTimeout(ctx, limit)
	}
}

// ownStep is step without the check and the time limit.
func (d *database) ownStep(ctx context.Context, f func(*step) error) error {
	if d.call == ownCall {
		defer d.pools.quiet.Enter(ctx, d.pools.openSteps)()
	}
	on, err := d.pools.connFor(ctx, d.call)
	if err != nil {
		return err
	}
	defer on.Close()
	s := &step{ctx: ctx, db: d, session: session{on, true, d.interpolates}, bounds: ownTransaction}
	c := connOf(on)
	if c.mayReadUncommitted || d.view == uncommitted {
		c.mayReadUncommitted = true
		s.queueTexts(string(cmp.Or(d.view, committed)))
	}
	// A connection that may be inside a transaction must not return to the pool.
	if err := s.call(f, func(error) { s.session.leavePool() }); err != nil {
		if numberOf(err) != 0 { // the connection sees only the error of the first result
			_ = c.note(ctx, err)
		}
		return err
	}
	c.mayReadUncommitted = d.view == uncommitted
	d.notifier.committed(s.notified, s.addsRows)
	return nil
}

// call calls f and commits. If f fails or panics, it undoes the step, and calls notUndone if that fails too.
func (s *step) call(f func(*step) error, notUndone func(error)) (err error) {
	committed := false
	defer func() {
		if committed || !s.sentBegin {
			return
		}
		ctx, cancel := s.db.withTimeout(context.WithoutCancel(s.ctx))
		defer cancel()
		undo := &step{ctx: ctx, session: s.session}
		undo.queueTexts(s.bounds.undo...)
		if err := undo.flush(); err != nil {
			notUndone(err)
		}
	}()
	if err := f(s); err != nil {
		return err
	}
	if s.begun {
		s.queueTexts(s.bounds.commit...)
	}
	err = s.flush()
	committed = err == nil
	return err
}

// begin must precede the first lock or write.
func (s *step) begin() {
	if !s.begun {
		s.begun = true
		if s.db.bound != nil {
			s.db.bound.mayHoldLocks = true
		}
		s.queueTexts(s.bounds.begin...)
	}
}

func (s *step) queueTexts(texts ...string) {
	for _, text := range texts {
		s.unsent = append(s.unsent, request{text: text})
	}
}

// queue adds statements to the next round trip.
func (s *step) queue(statements ...sqldb.Statement) {
	for _, statement := range statements {
		requests, err := s.db.bind(statement)
		s.err = errors.Join(s.err, err)
		for _, r := range requests {
			if s.db.bound != nil && statement.Text != insertEventsSQL && statement.Text != insertDeliveriesSQL {
				r.prepend(s.db.server.Load().ownSettings())
			}
			s.unsent = append(s.unsent, r)
		}
		if statement.Each != nil {
			statement.Reset()
		}
	}
}

// change queues a write. Its error comes from a later call of the step.
func (s *step) change(text string, args ...any) {
	s.begin()
	s.queue(sqldb.Exec(text, args...))
}

// run sends statements after those that are queued.
func (s *step) run(statements ...sqldb.Statement) error {
	s.queue(statements...)
	return s.flush()
}

func (s *step) flush() error {
	if len(s.unsent) == 0 && s.err == nil {
		return nil
	}
	if err := cmp.Or(s.err, s.ctx.Err()); err != nil {
		return err
	}
	requests := s.unsent
	s.unsent = nil
	s.sentBegin = s.begun
	return explainTx(s.session.send(s.ctx, requests))
}

// query returns the rows of a statement.
func query[T any](s *step, read func(scan.Row, *T) error, text string, args ...any) (found []T, err error) {
	if err := s.run(sqldb.Query(&found, read, text, args...)); err != nil {
		return nil, err
	}
	return found, nil
}

// Write implements sqldb.Writer. It uses the context of the step, which has the timeout.
func (s *step) Write(_ context.Context, statements ...sqldb.Statement) error {
	s.begin()
	return s.runAll(statements)
}

func (s *step) WriteAndNotify(ctx context.Context, lane string, statements ...sqldb.Statement) error {
	s.notified = append(s.notified, lane)
	return s.Write(ctx, statements...)
}
