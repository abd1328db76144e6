package owners

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
)

// A receiver without a key or targets function gets one delivery for each event, and its Settings have all that Fire needs to
// write it. But they only describe the release that ran last. The next one may lack the event, have a key or another name, or
// be 0.15.0, which doesn't update them. A placeholder leaves all that to whichever release plans it.
//
// So Fire only follows the Settings while a process is running with them. That process would have planned the placeholder at
// once, with the same result, so no deploy has to know which of the two Fire has written.

// RunningKind is the fact that a relay or worker is running with a receiver's Settings. It has the name of that fact. The value
// is its SettingsDigest, so other settings end it, and it is empty after an orderly stop.
const RunningKind declared.Kind = "running"

// SettingsDigest takes the value of a fact of SettingsKind.
func SettingsDigest(value string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(value)))[:16]
}

// noteRunning decodes the Settings for a fact of RunningKind, so that Fire doesn't have to.
func (r *Records) noteRunning(fact declared.Fact) {
	recorded, _ := r.Fact(SettingsKind, fact.Name)
	var s Settings
	if fact.Value != SettingsDigest(recorded.Value) || json.Unmarshal([]byte(recorded.Value), &s) != nil {
		return
	}
	// The record also shows what another running release needs.
	if own := r.Receiver(s.Key); own != nil && own.Lane != "" && !own.Keyed && !own.Adopting && r.Same(own.Service, recorded.Service) {
		own.running = &s
	}
}

// Delivery returns what the receiver's own program would plan for an event. It is false if only that program can tell.
func (r *Receiver) Delivery(plan *waybill.Plan) (d waybill.PlannedDelivery, isKnown bool) {
	s, event := r.running, plan.Event
	switch {
	case s == nil, !stored.Includes(s.Events, event.Name), s.Versions != nil && event.Version > s.Versions[event.Name]:
		return d, false
	case !s.Subscribe && !r.StillDeclares(event.Name): // a killed process leaves its fact behind
		return d, false
	}
	d = waybill.PlannedDelivery{Receiver: r.Name, MaxAttempts: s.MaxAttempts, Delay: s.Delay, DueAt: plan.DueAt}
	if s.ExpiresAfter > 0 {
		d.WaitingSince = plan.WaitingSince
	}
	return d, true
}
