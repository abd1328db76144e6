package schedule

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/keyed"
	"github.com/waybill-go/waybill/internal/base/relayed"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
)

const (
	// lookEvery is how soon a relay notices a key that another process has set. The look isn't part of the relay's poll,
	// because an error there, such as a missing grant, would stop all deliveries.
	lookEvery = time.Second
	// collectEvery is how soon it notices the end of a call that has outlasted its page.
	collectEvery = 100 * time.Millisecond

	// A page grows while it is quick, and shrinks when it is slow.
	firstPage = 16
	maxPage   = 500
)

// keyRunner fires the schedules with keys of a store's registry.
type keyRunner struct {
	store  store.Store
	log    *slog.Logger
	errors sync.Map // the text for each schedule that fails as a whole
}

// run gives the schedules one page each in turn, so that a large one doesn't hold up the others. It keeps looking for
// new schedules, as Runner.Run does.
func (r *keyRunner) run(ctx context.Context) {
	defer r.errors.Clear()
	var firers []*keyFirer
	for ctx.Err() == nil {
		for _, declared := range keyed.Schedules(r.store.Info().Registry)[len(firers):] {
			firers = append(firers, newKeyFirer(r.store, r.log, declared))
		}
		wake := time.Now().Add(lookEvery)
		for _, f := range firers {
			if !time.Now().Before(f.lookAt) {
				wait, err := f.look(ctx)
				if ctx.Err() != nil {
					return
				}
				r.report(f, err)
				f.lookAt = time.Now().Add(wait)
			}
			wake = clock.EarliestSet(wake, f.lookAt)
		}
		clock.Sleep(ctx, time.Until(wake))
	}
}

// report only logs the first of several failures in a row.
func (r *keyRunner) report(f *keyFirer, err error) {
	switch {
	case err != nil:
		r.errors.Store(f.name, store.CleanText(err.Error()))
	case f.receivers.ignored != "":
		r.errors.Store(f.name, NoReceiver+" "+f.receivers.ignored)
	default:
		r.errors.Delete(f.name)
	}
	if err != nil && !f.failing {
		f.log.Error("schedule failed", "error", err)
	} else if err == nil && f.failing {
		f.log.Info("schedule works again")
	}
	f.failing = err != nil
}

func (r *keyRunner) describe(state *store.QueueState) {
	state.KeyedSchedules = keyed.Names(r.store.Info().Registry)
	for name, text := range r.errors.Range {
		if state.ScheduleErrors == nil {
			state.ScheduleErrors = map[string]string{}
		}
		state.ScheduleErrors[name.(string)] = text.(string)
	}
}

// once fires what is due now. It only logs failures, because deliveries must continue.
func (r *keyRunner) once(ctx context.Context) {
	for _, declared := range keyed.Schedules(r.store.Info().Registry) {
		f := newKeyFirer(r.store, r.log, declared)
		now, _, err := KeysOf(r.store).earliest(ctx, f.name)
		if err == nil {
			err = f.fireUntil(ctx, now)
		}
		if err != nil && ctx.Err() == nil {
			f.log.Error("schedule failed", "error", err)
		}
	}
}

// FireKeysAt is FireAt for the schedules with keys. It also returns the error of a key.
func FireKeysAt(ctx context.Context, st store.Store, log *slog.Logger, now time.Time) error {
	for _, declared := range keyed.Schedules(st.Info().Registry) {
		f := newKeyFirer(st, log, declared)
		f.inTest = true
		err := KeysOf(st).check(ctx)
		if err == nil {
			err = f.fireUntil(ctx, now)
		}
		if err == nil && f.lastFailure.err != nil {
			err = fmt.Errorf("key %q: %w", f.lastFailure.key, f.lastFailure.err)
		}
		if err != nil {
			return fmt.Errorf("schedule %q: %w", f.name, err)
		}
	}
	return nil
}

// keyFirer fires one schedule in one process.
type keyFirer struct {
	name  string
	store store.Store
	log   *slog.Logger
	calls keyCalls
	// callFirst makes a page call the function before its transaction, and is how long it then waits for a call.
	// Otherwise the calls follow the locks, so that the relays of a fleet don't all build the same events.
	callFirst time.Duration
	inTest    bool
	receivers *entry // only checks that the events have some

	lookAt      time.Time
	failing     bool       // as a whole
	size        int        // of the next page
	breaker     keyFailure // has broken its own transaction, so the next one has to record that
	lastFailure keyFailure
}

type keyFailure struct {
	key string
	err error
}

func newKeyFirer(st store.Store, log *slog.Logger, declared keyed.Schedule) *keyFirer {
	f := &keyFirer{
		name: declared.Name, store: st, log: log.With("schedule", declared.Name), size: firstPage,
		calls:     keyCalls{function: declared.Event, byKey: map[string]*keyCall{}},
		receivers: newEntry(st, log, waybill.Schedule{Name: declared.Name}),
	}
	if port.Of(st).HasOneWriter() { // the function may need the connection, and must not block all writers
		f.callFirst = headStart
	}
	return f
}

// look fires a page if there is work for one, and returns how long to wait for the next look.
func (f *keyFirer) look(ctx context.Context) (wait time.Duration, err error) {
	running, ended := f.calls.open()
	if running >= maxRunning {
		return collectEvery, nil
	}
	now, first, err := KeysOf(f.store).earliest(ctx, f.name)
	if err != nil {
		return lookEvery, err
	}
	if isDue := !first.IsZero() && !first.After(now); isDue || len(ended) > 0 {
		if found, err := f.firePage(ctx, now); err != nil {
			return lookEvery, err
		} else if found {
			return 0, nil
		}
	}
	if wait = lookEvery; running > 0 {
		wait = collectEvery
	}
	if first.After(now) {
		wait = min(wait, first.Sub(now))
	}
	return wait, nil
}

// fireUntil tries each key that is due at a time. It waits for slow calls, because nobody would collect them later.
func (f *keyFirer) fireUntil(ctx context.Context, now time.Time) error {
	f.callFirst = timeout
	for {
		found, err := f.firePage(ctx, now)
		running, ended := f.calls.open()
		switch {
		case err != nil || (!found && running+len(ended) == 0):
			return err
		case !found:
			clock.Sleep(ctx, collectEvery)
		}
	}
}

// firePage reports whether it has found any rows that it could lock.
func (f *keyFirer) firePage(ctx context.Context, now time.Time) (found bool, err error) {
	if !f.inTest {
		leaveGap(ctx, f.store)
	}
	p, began := &keyPage{keyFirer: f, now: now}, time.Now()
	err = p.run(ctx, f.size)
	f.breaker = keyFailure{}
	switch took := time.Since(began); {
	case p.broke != nil && ctx.Err() == nil:
		if f.size = 1; len(p.steps) == 1 {
			f.breaker = keyFailure{p.steps[0].row.Key, p.broke}
		}
		clock.Sleep(ctx, relayed.WritersPause)
		return true, nil
	case err != nil:
		f.size = max(1, f.size/2)
		return false, err
	case took > 2*stepTime || slices.ContainsFunc(p.steps, func(s *keyStep) bool { return s.move == keyMove{} }):
		f.size = max(1, p.locked/2)
	case took < stepTime:
		f.size = min(max(f.size, 2*p.locked), maxPage)
	}
	f.logFailures(p.steps)
	if len(p.duplicates) > 0 {
		f.log.Warn("keys of a schedule fired nothing, because a key of their event is in use: a dedupe key should include the time",
			"keys", len(p.duplicates), "key", p.duplicates[0])
	}
	if i := slices.IndexFunc(p.steps, func(s *keyStep) bool { return !s.move.firedFor.IsZero() }); i >= 0 {
		f.receivers.checkReceivers(ctx, p.steps[i].event)
	}
	return p.locked > 0, nil
}

// leaveGap lets the application write to a SQLite file while a relay is busy with it.
func leaveGap(ctx context.Context, st store.Store) {
	if port.Of(st).HasOneWriter() {
		clock.Sleep(ctx, relayed.PauseForWriters(time.Now()))
	}
}

// logFailures logs one line for a page, and none for keys that fail again in the same way.
func (f *keyFirer) logFailures(steps []*keyStep) {
	var fresh []*keyStep
	for _, s := range steps {
		if s.err != nil {
			f.lastFailure = keyFailure{s.row.Key, s.err}
		}
		if s.err != nil && s.move.failure != s.row.Error {
			fresh = append(fresh, s)
		}
	}
	if len(fresh) > 0 {
		f.log.Error("keys of a schedule failed, and are tried again every minute",
			append([]any{"keys", len(fresh), "key", fresh[0].row.Key}, errorAttributes(fresh[0].err)...)...)
	}
}
