package show

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/status/figures"
)

// Arrivals returns how many deliveries arrived in each minute with a sample, and in all other minutes together.
//
// No table counts arrivals, because that would slow down each transaction that fires. So they are calculated: what
// was settled, plus the growth of the backlog until the next sample. A minute's counts can lack
// cancellations, so the result can be negative. Such a delivery arrived when the backlog grew, so the difference is
// subtracted from the last minutes with a growth.
func Arrivals(minutes []figures.Minute, current time.Time, owedNow int64) (each []int64, inGaps int64) {
	var backlog layers
	each = make([]int64, len(minutes))
	for i, minute := range minutes {
		settled := minute.Finished()
		if !minute.Sampled {
			inGaps += settled
			continue
		}
		next := figures.Minute{At: current, Owed: owedNow}
		if later := slices.IndexFunc(minutes[i+1:], func(m figures.Minute) bool { return m.Sampled }); later >= 0 {
			next = minutes[i+1+later]
		}
		each[i] = settled
		switch grown := next.Owed - minute.Owed; {
		case grown > 0 && next.At.Sub(minute.At) > time.Minute:
			backlog.add(grown, &inGaps)
		case grown > 0:
			backlog.add(grown, &each[i])
		default:
			each[i] = max(0, settled+grown)
			if minute.At.Before(current) { // in the current one, workers have not written all outcomes yet
				backlog.remove(-grown, max(0, -grown-settled))
			}
		}
	}
	return each, inGaps
}

// layers are the growths of a backlog that are still in it, oldest first.
type layers []layer

type layer struct {
	deliveries int64
	arrivals   *int64 // the count that includes them
}

func (l *layers) add(deliveries int64, arrivals *int64) {
	*arrivals += deliveries
	*l = append(*l, layer{deliveries, arrivals})
}

// remove removes deliveries from the newest layers. The cancelled ones among them no longer count as arrivals.
func (l *layers) remove(deliveries, cancelled int64) {
	for deliveries > 0 && len(*l) > 0 {
		newest := &(*l)[len(*l)-1]
		part := min(deliveries, newest.deliveries)
		*newest.arrivals -= min(part, cancelled)
		cancelled -= min(part, cancelled)
		deliveries -= part
		newest.deliveries -= part
		if newest.deliveries == 0 {
			*l = (*l)[:len(*l)-1]
		}
	}
}
