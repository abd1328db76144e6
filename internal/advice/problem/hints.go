package problem

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/advice/read"
	"github.com/waybill-go/waybill/internal/text/words"
)

// A backlog crowds out another receiver if it has at least largeBacklog deliveries, and crowdingFactor times as many.
const (
	largeBacklog   = 100
	crowdingFactor = 10
)

// Hints suggests a separate lane for each receiver that is waiting behind another one's backlog. That isn't a problem in
// itself, because the lane is working as configured and nobody should be paged for it.
func (v Verdict) Hints(s *read.State) (hints []string) {
	waitingForSlots := read.Where(s.Receivers, func(r *read.Receiver) bool {
		_, busy := s.Slots(r.Lane)
		cause := v.Causes[r.Key]
		hasOtherCause := cause.Stalled || (cause.Kind != "" && cause.Kind != Late && cause.Kind != SlotsHeld)
		return busy > 0 && r.Waiting > 0 && s.WaitsFor(r, read.GraceTime) && !r.IsLimited() && !hasOtherCause
	})
	for _, r := range waitingForSlots {
		for _, ahead := range waitingForSlots {
			isLarge := ahead.Waiting >= max(largeBacklog, crowdingFactor*r.Waiting)
			if ahead.Lane == r.Lane && isLarge && !ahead.WaitsSince.After(r.WaitsSince) {
				hints = append(hints, fmt.Sprintf("%s has been waiting since %s behind %s deliveries to %s in the lane %s; "+
					"to avoid this, give one of the two a separate lane",
					r.Name, s.Clock(r.WaitsSince), words.Grouped(ahead.Waiting), ahead.Name, r.Lane))
				break
			}
		}
	}
	return hints
}
