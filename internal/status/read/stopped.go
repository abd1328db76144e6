package read

import (
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/store"
)

// WasStopped reports whether a worker's stop has interrupted the previous run of an unfinished delivery. The history
// can't show that, because it may have grown or been deleted since the row was read.
func WasStopped(d store.Delivery) bool {
	return !d.Status.Settled() && d.LastError == stored.StoppedError
}

// warnOfStops finds old work that a stop has made start over. If it takes longer than the time between two deploys, it
// never finishes, although it never fails either.
func (s *State) warnOfStops(r *Receiver) {
	runs := Where(r.Runs, func(d store.Delivery) bool { return WasStopped(d) && s.IsOlder(d.DueAt, PersistentAfter) })
	if len(runs) > 0 {
		d := slices.MinFunc(runs, func(a, b store.Delivery) int { return a.DueAt.Compare(b.DueAt) })
		s.Warnings = append(s.Warnings, fmt.Sprintf("delivery %d to %s has been due since %s, and has started over because %s",
			d.ID, r.Name, s.Clock(d.DueAt), phrase.Stopped(r.Key)))
	}
}
