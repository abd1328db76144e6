package schedule

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/cronspec"
	"github.com/waybill-go/waybill/internal/base/panics"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/text/secrets"
	"github.com/waybill-go/waybill/store"
)

var retryWait = waybill.Backoff{Base: time.Second, Max: time.Minute}

// Runner fires the schedules of a store's registry.
type Runner struct {
	store store.Store
	log   *slog.Logger
	// Schedules leave most connections to deliveries. Those that fail have their own slot, because
	// each try can wait for a lock.
	working, failing chan struct{}

	mu      sync.Mutex
	errors  map[string]string // by name
	entries map[string]*entry // that Run follows, by name
}

// NewRunner does not connect.
func NewRunner(st store.Store, log *slog.Logger) *Runner {
	return &Runner{
		store:   st,
		log:     log,
		working: make(chan struct{}, 2),
		failing: make(chan struct{}, 1),
		errors:  map[string]string{},
		entries: map[string]*entry{},
	}
}

// Run fires until ctx ends. It uses the database once for each schedule, and then only when a time is due
// or a run is requested. It keeps looking for new schedules, because an outbox declares its own after the store is open,
// when other relays can already be running.
func (r *Runner) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	started := 0
	for ctx.Err() == nil {
		for _, declared := range r.store.Info().Registry.Schedules()[started:] {
			e := newEntry(r.store, r.log, declared)
			r.mu.Lock()
			r.entries[e.Name] = e
			r.mu.Unlock()
			running.Go(func() { r.follow(ctx, e) })
			started++
		}
		clock.Sleep(ctx, time.Second)
	}
}

// Notice takes the schedules for which a poll has found a request. It does not block.
func (r *Runner) Notice(names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range names {
		if e := r.entries[name]; e != nil {
			e.requested.Send()
		}
	}
}

// Once fires what is due now. It only logs failures, because deliveries must continue.
func (r *Runner) Once(ctx context.Context) {
	var running sync.WaitGroup
	for _, declared := range r.store.Info().Registry.Schedules() {
		running.Go(func() {
			e := newEntry(r.store, r.log, declared)
			e.slots = r.working
			if _, err := e.fireIfOwn(ctx); err != nil && ctx.Err() == nil {
				e.logFailure(err)
			}
		})
	}
	running.Wait()
}

// Introduce writes the rows of new schedules, so that their times count as due while nobody runs them. Run reports any
// failure, because it does the same.
func (r *Runner) Introduce(ctx context.Context) {
	for _, declared := range r.store.Info().Registry.Schedules() {
		if _, rows, err := TableOf(r.store).Read(ctx, declared.Name); err == nil && len(rows) == 0 {
			e := newEntry(r.store, r.log, declared)
			e.slots = r.working
			_, _ = e.fireIfOwn(ctx)
		}
	}
}

// follow fires one schedule until ctx ends.
func (r *Runner) follow(ctx context.Context, e *entry) {
	e.logWarnings()
	e.slots = r.working
	for failures := 0; ctx.Err() == nil; {
		again, err := e.fireIfOwn(ctx)
		if ctx.Err() != nil {
			return
		}
		r.report(e, err)
		if err != nil {
			failures++
			e.slots = r.failing
			wait := retryWait.Wait(failures, rand.Float64())
			if !again.IsZero() { // a request that fails must not cost a regular time
				wait = min(wait, max(time.Until(again), time.Millisecond))
			}
			e.logFailure(err, "again_in", wait.Round(time.Millisecond).String())
			clock.Sleep(ctx, wait)
			continue
		}
		if failures > 0 {
			e.log.Info("schedule works again")
		}
		failures = 0
		e.slots = r.working
		if !isOthers(r.store, e.Name) {
			e.recallFired(ctx)
		}
		e.sleepUntil(ctx, again)
	}
}

// fireIfOwn is fire, unless the name belongs to another service.
func (e *entry) fireIfOwn(ctx context.Context) (again time.Time, err error) {
	var own bool
	err = e.inSlot(ctx, func(ctx context.Context) (err error) {
		own, err = isOwn(ctx, e.store, e.log, e.Name)
		return err
	})
	switch {
	case err != nil:
		return time.Time{}, err
	case !own:
		return time.Now().Add(askAgain), nil
	}
	return e.fire(ctx)
}

// logWarnings is for schedules in Go code, because a registry has no log.
func (e *entry) logWarnings() {
	spec, err := cronspec.Parse(e.Spec)
	if err != nil {
		return // fire reports it
	}
	for _, reason := range spec.Warnings {
		e.log.Warn(cronspec.OtherTimes, "spec", e.Spec, "reason", reason)
	}
}

func (e *entry) logFailure(err error, attributes ...any) {
	e.log.Error("schedule failed", append(errorAttributes(err), attributes...)...)
}

func errorAttributes(err error) []any {
	if p, ok := errors.AsType[*panics.Error](err); ok {
		return []any{"error", secrets.HideURLsIn(err), "stack", string(p.Stack)}
	}
	return []any{"error", secrets.HideURLsIn(err)}
}

func (r *Runner) report(e *entry, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.errors, e.Name)
	if err != nil {
		r.errors[e.Name] = stored.CleanText(secrets.HideURLs(err.Error()))
	}
}

// State returns the specs of the schedules, and the errors of those that fail in Run.
func (r *Runner) State() (specs, errors map[string]string) {
	all := r.store.Info().Registry.Schedules()
	if len(all) == 0 {
		return nil, nil
	}
	specs = map[string]string{}
	for _, declared := range all {
		if !isOthers(r.store, declared.Name) {
			specs[declared.Name] = declared.Spec
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return specs, maps.Clone(r.errors)
}

// sleepUntil ends early at a request. It also looks at the wall clock, because the monotonic one stops while a machine
// is suspended. An early end is harmless, because the database's clock decides.
func (e *entry) sleepUntil(ctx context.Context, end time.Time) {
	for ctx.Err() == nil {
		left := min(time.Until(end), time.Until(end.Round(0)))
		if left <= 0 {
			return
		}
		select {
		case <-e.requested:
			return
		case <-time.After(min(max(left, time.Millisecond), time.Minute)):
		case <-ctx.Done():
		}
	}
}
