package show

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/status/figures"
)

// Arrivals returns how many deliveries arrived in each minute with a sample, and in all other minutes together.
//
// No table counts arrivals, because that would slow down each transaction that fires. So they are calculated: what
// was settled, plus the growth of the backlog until the next sample. A minute's counts can lack cancellations, which
// would make the result negative.
func Arrivals(minutes []figures.Minute, current time.Time, owedNow int64) (each []int64, inGaps int64) {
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
		grown := next.Owed - minute.Owed
		if grown > 0 && next.At.Sub(minute.At) > time.Minute {
			inGaps, grown = inGaps+grown, 0
		}
		each[i] = max(0, settled+grown)
	}
	return each, inGaps
}
