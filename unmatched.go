package waybill

import (
	"fmt"
	"slices"
)

// AllowUnmatched declares that some events don't need a receiver, for example because you only fire them to have a
// record. It takes names, or patterns such as "audit.*".
//
// Otherwise Waybill keeps an event that nobody receives for its first receiver, and the status reports it as unmatched.
// If a relay or worker declares the names, that applies to all programs of its service.
func (r *Registry) AllowUnmatched(events ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, event := range events {
		if err := checkName("event", event); err != nil {
			r.fail(fmt.Errorf("allow unmatched events: %w", err))
			continue
		}
		r.unmatched = append(r.unmatched, event)
	}
}

// AllowedUnmatched returns the names and patterns that [Registry.AllowUnmatched] was given.
func (r *Registry) AllowedUnmatched() []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Clip(r.unmatched)
}
