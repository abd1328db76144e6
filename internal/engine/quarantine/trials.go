package quarantine

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/store"
)

// mode says what else may start during the first seconds of a run.
type mode int

const (
	ordinary  mode = iota
	trial          // no other trial
	soleTrial      // nothing
)

// run is a run during its first seconds.
type run struct {
	kind     store.WorkKind
	mode     mode
	delivery int64 // set when its trial begins
}

// trials is the state of one process.
type trials struct {
	mu      sync.Mutex
	proven  map[store.WorkKind]bool
	current *run // the trial, or nil
	young   int  // runs that have neither returned nor lasted trialFor
}

// isOpen reports whether this process has yet to prove a kind.
func (t *trials) isOpen(kind store.WorkKind) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lacks(kind)
}

func (t *trials) lacks(kind store.WorkKind) bool {
	return kind != store.WorkKind{} && !t.proven[kind] && len(t.proven) < maxKinds
}

// begin returns nil if the current trial doesn't allow the run.
func (t *trials) begin(kind store.WorkKind, m mode) *run {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.current != nil && (m != ordinary || t.current.mode == soleTrial) {
		return nil
	}
	r := &run{kind: kind, mode: m}
	if m != ordinary {
		t.current = r
	}
	t.young++
	return r
}

// awaitYoungRuns waits until the caller's run is the only young one, so that it isn't blamed for another's crash.
func (t *trials) awaitYoungRuns(ctx context.Context, longest time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, longest)
	defer cancel()
	for {
		t.mu.Lock()
		isOnly := t.young == 1
		t.mu.Unlock()
		if isOnly || !clock.Sleep(ctx, 50*time.Millisecond) {
			return
		}
	}
}

func (t *trials) note(r *run, delivery int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r.delivery = delivery
}

// end reports whether the heartbeat has changed.
func (t *trials) end(r *run, ran bool) (changed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.young--
	if ran && t.lacks(r.kind) {
		t.proven[r.kind], changed = true, true
	}
	if t.current == r {
		t.current, changed = nil, true
	}
	return changed
}

func (t *trials) report(build string) *store.Trials {
	t.mu.Lock()
	defer t.mu.Unlock()
	report := &store.Trials{Build: build, Proven: slices.Collect(maps.Keys(t.proven))}
	if r := t.current; r != nil && r.delivery != 0 {
		report.Trying, report.Delivery = r.kind, r.delivery
	}
	return report
}
