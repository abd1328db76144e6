package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/cronspec"
	"github.com/waybill-go/waybill/internal/base/panics"
	"github.com/waybill-go/waybill/internal/base/relayed"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

const (
	// stepTime is how long a page keeps starting calls of the function, and how long it keeps searching for refused
	// events. It leaves the rest to the next page, because edits are waiting for its locks.
	stepTime = 250 * time.Millisecond
	// fireTimeout limits the firing of a page, which calls the key and targets functions of receivers.
	fireTimeout = 4 * time.Second

	retryAfterError = time.Minute
	retryAfterLock  = time.Second
	retryAfterCall  = timeout + 5*time.Second // in case the process ends before it has collected the call
)

// keyPage is one transaction. It locks due rows, fires their events and advances the rows.
type keyPage struct {
	*keyFirer
	now time.Time // by the store's clock

	locked     int // rows
	steps      []*keyStep
	duplicates []string // the keys whose times are skipped, because a dedupe key or a unique key is in use
	broke      error    // why the firing has made the transaction unusable
}

// keyStep is what becomes of one row.
type keyStep struct {
	row      KeyRow
	at, next time.Time // the time to fire, and the one after it
	event    any
	move     keyMove // zero leaves the row to the next page
	err      error   // of the key, unless it has only met a lock
}

// keyMove has the new values of a row.
type keyMove struct {
	next, tryAt time.Time
	firedFor    time.Time // zero keeps the old value
	failure     string
}

func (s *keyStep) skip() { s.move = keyMove{next: s.next, tryAt: s.next} }

func (s *keyStep) retry(at time.Time, failure string) {
	s.move = keyMove{next: s.row.Next, tryAt: at, failure: failure}
}

func (s *keyStep) fail(now time.Time, err error) {
	s.err = err
	// Fire names the type of the event, but the program may never have used an Envelope.
	text := strings.TrimPrefix(err.Error(), "fire waybill.Envelope: ")
	s.retry(now.Add(retryAfterError), cmp.Or(store.CleanText(text), "its function returned an error without a text"))
}

func (p *keyPage) run(ctx context.Context, limit int) error {
	running, ended := p.calls.open()
	ended = ended[:min(len(ended), limit)]
	if limit -= len(ended); running > 0 {
		limit = max(0, min(limit, maxRunning-running))
	}
	defer func() {
		if p.broke != nil { // smaller pages will try the same rows
			p.calls.keepResults(p.steps)
		} else {
			p.calls.endPage(ended)
		}
	}()
	if p.callFirst > 0 { // the transaction then finds the results waiting
		rows, pause, err := KeysOf(p.store).lockDue(ctx, p.name, p.now, ended, limit)
		if err != nil || len(rows) == 0 {
			return err
		}
		limit = min(limit, len(p.plan(ctx, rows, pause, p.callFirst)))
	}
	return port.Of(p.store).RelayTransaction(ctx, func(ctx context.Context, _ any, in store.Store) error {
		table := KeysOf(in)
		rows, pause, err := table.lockDue(ctx, p.name, p.now, ended, limit)
		if p.locked = len(rows); err != nil || p.locked == 0 {
			return err
		}
		p.steps = p.plan(ctx, rows, pause, headStart)
		p.addEvents()
		// A program can hold an ordered key while it waits for one of these rows, so the relay must not wait for that key.
		if err := table.db.LimitLockWaits(ctx, sqldb.NoWait); err != nil {
			return err
		}
		if p.broke = p.fire(ctx, in); p.broke != nil {
			return p.broke
		}
		return table.advance(ctx, p.name, p.steps)
	})
}

// plan returns a step for the first row, and for as many more as it has time for. Each has either a move or a call.
func (p *keyPage) plan(ctx context.Context, rows []KeyRow, pause Command, wait time.Duration) (steps []*keyStep) {
	began := time.Now()
	specs := map[string]*cronspec.Spec{} // Parse reads the file of a time zone
	for _, row := range rows {
		s := &keyStep{row: row}
		switch err := s.findTimes(specs, p.now); {
		case err != nil:
			s.fail(p.now, err)
		case !s.at.After(pausedUntil(pause, p.now)):
			s.skip()
		case row.Key == p.breaker.key:
			s.fail(p.now, p.breaker.err)
		default:
			p.calls.start(ctx, row.Key, s.at, wait)
		}
		if steps = append(steps, s); time.Since(began) >= stepTime || ctx.Err() != nil {
			break
		}
	}
	return steps
}

func (s *keyStep) findTimes(specs map[string]*cronspec.Spec, now time.Time) (err error) {
	text := s.row.Spec
	if specs[text] == nil {
		if specs[text], err = cronspec.Parse(text); err != nil {
			return fmt.Errorf("cron expression %.80q: %w", text, err)
		}
	}
	s.at, s.next = s.row.dueTime(specs[text], now), specs[text].Next(clock.Latest(now, s.row.ChangedAt))
	return nil
}

// dueTime returns the latest time of a row that is due.
func (r KeyRow) dueTime(spec *cronspec.Spec, now time.Time) time.Time {
	return cmp.Or(spec.Latest(clock.Latest(r.Next, r.ChangedAt), now), r.Next).UTC()
}

// addEvents gives each step that has a call either an event or a move.
func (p *keyPage) addEvents() {
	for _, s := range p.steps {
		if s.move != (keyMove{}) {
			continue
		}
		switch event, err := p.calls.result(s.row.Key, s.at); {
		case errors.Is(err, errStillRuns):
			s.retry(p.now.Add(retryAfterCall), s.row.Error)
		case err != nil:
			s.fail(p.now, err)
		default:
			envelope := occurred(event, s.at)
			if !p.inTest { // a jump of a test's clock is not an outage
				envelope.WaitingSince = cmp.Or(envelope.WaitingSince, s.at)
			}
			s.event = envelope
		}
	}
}

// fire returns an error if the transaction has to end.
func (p *keyPage) fire(ctx context.Context, in store.Store) error {
	ctx, cancel := context.WithTimeout(ctx, fireTimeout)
	defer cancel()
	var firing relayed.Firing
	if port.Of(in).HasOneWriter() {
		firing.Deadline = time.Now().Add(relayed.WriteLockFor)
	}
	withEvents := slices.DeleteFunc(slices.Clone(p.steps), func(s *keyStep) bool { return s.event == nil })
	if len(withEvents) == 0 {
		return nil
	}
	return p.fireOrHalve(relayed.With(ctx, firing), in, withEvents, time.Now().Add(stepTime))
}

// fireOrHalve halves the steps until each refused event is alone, because FireAll fires all or none, and doesn't say
// which one it has refused.
func (p *keyPage) fireOrHalve(ctx context.Context, in store.Store, steps []*keyStep, until time.Time) error {
	switch err, first := fireAll(ctx, in, steps), steps[0]; {
	case err == nil:
		for _, s := range steps {
			s.move = keyMove{next: s.next, tryAt: s.next, firedFor: s.at}
		}
	case ctx.Err() != nil || errors.Is(err, relayed.ErrSlow):
		return fmt.Errorf("its event took too long to fire: check the key and targets functions of its receivers: %w", err)
	case len(steps) > 1:
		for half := range slices.Chunk(steps, (len(steps)+1)/2) {
			if time.Now().After(until) {
				break
			}
			if err := p.fireOrHalve(ctx, in, half, until); err != nil {
				return err
			}
		}
	case errors.Is(err, waybill.ErrDuplicate): // another try would not help
		first.skip()
		p.duplicates = append(p.duplicates, first.row.Key)
	case sqldb.IsLocked(port.Of(in).Tables(), err):
		first.retry(p.now.Add(retryAfterLock), "an open transaction holds an ordered key or the dedupe key of its event")
	default:
		first.fail(p.now, err)
	}
	return nil
}

func fireAll(ctx context.Context, in store.Store, steps []*keyStep) (err error) {
	defer panics.Catch(&err)
	events := make([]any, len(steps))
	for i, s := range steps {
		events[i] = s.event
	}
	_, err = in.FireAll(ctx, events...)
	return err
}
