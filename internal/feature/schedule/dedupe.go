package schedule

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
)

// checkDedupeKey finds a schedule that fires only once, because its dedupe key does not depend on the time. duplicate
// is why the time at has fired nothing, or nil.
//
// A duplicate alone proves nothing: the program may have fired that event itself, or the key may allow one event in a
// day. So the event of a much later time must have the same key. An event with Delete frees its key on purpose.
func (e *entry) checkDedupeKey(ctx context.Context, at time.Time, duplicate error) {
	constant := false
	if used, ok := errors.AsType[*waybill.DuplicateError](duplicate); ok {
		later, _ := e.event(ctx, at.AddDate(1, 1, 1).Add(time.Hour+time.Minute+time.Second)) // Plan refuses nil
		plan, err := e.store.Info().Registry.Plan(waybill.Suppress(ctx, "only the key is needed"), later)
		constant = err == nil && plan.DedupeKey == used.Key && plan.Event.Headers[stored.DeleteHeader] == ""
	}
	if was := e.deduplicated.Swap(constant); constant && !was {
		e.log.Warn("schedule fires nothing, because all its events have one dedupe key: remove it, or add the time to it")
	}
}

// Deduplicated returns the schedules that checkDedupeKey has found.
func (r *Runner) Deduplicated() (names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, e := range r.entries {
		if e.deduplicated.Load() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
