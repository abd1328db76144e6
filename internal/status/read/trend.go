package read

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

// Relays only count the backlog once a minute, and in those samples a young overload looks just like a burst. The
// deliveries themselves show the difference: in an overload they have kept arriving for as long as the oldest one has
// waited, while those of a burst are all about as old as that one. So we split that wait into thirds, and count the
// arrivals in the last two. A further burst falls into only one of them.

const (
	// A shorter or smaller backlog can come from polling or from chance.
	minTrendWait    = 3 * time.Second
	minTrendBacklog = 20
	// After this wait, no sample from before or during a burst is in use any more.
	maxTrendWait = RateSpan + 2*time.Minute
)

// readTrend sets Grows if a young backlog is growing, and corrects a growth that only comes from a burst.
func (b *Backlog) readTrend(ctx context.Context, st store.Store, r *Receiver) error {
	wait := b.Age(r.WaitsSince)
	if wait < minTrendWait || wait > maxTrendWait || r.Waiting < minTrendBacklog || r.settled == 0 || r.Waits.Held > 0 {
		return nil
	}
	isTooLargeToCount := slices.ContainsFunc(b.Receivers, func(r *Receiver) bool { return r.Estimated })
	if isTooLargeToCount || !r.mayGrow(wait) {
		return nil
	}
	third := wait / 3
	var arrived [2]float64
	for i := range arrived {
		end := b.At.Add(-time.Duration(i) * third)
		filter := store.Filter{Receiver: r.Key, State: stored.Owed, Since: end.Add(-third), DueBefore: end}
		n, err := st.Matching(ctx, store.CountRequest{Filter: filter})
		if err != nil {
			return err
		}
		arrived[i] = float64(n)
	}
	r.Grows = min(arrived[0], arrived[1]) > r.settled*third.Minutes()
	if recent := arrived[0] + arrived[1]; r.growth != nil && *r.growth >= 0 && recent < float64(r.Waiting)/2 {
		r.growth = new(recent/(2*third).Minutes() - r.settled)
	}
	return nil
}

// mayGrow reports whether the samples suggest growth. If it is too early for that, it checks whether more deliveries have
// arrived than finished during the wait of the oldest one.
func (r *Receiver) mayGrow(wait time.Duration) bool {
	if r.growth != nil && wait >= time.Minute {
		return *r.growth >= 0
	}
	chance := 0.0
	if wait < 30*time.Second {
		chance = 2 * math.Sqrt(float64(r.Waiting)) // two standard deviations of random arrivals
	}
	return float64(r.Waiting) > r.settled*wait.Minutes()+chance
}
