package ops

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/store"
)

// usualDeliveries is how many deliveries in an hour make an hour without any unusual.
const usualDeliveries = 10

// findQuiet finds receivers for which nothing came in the last hour, but in the same hour of
// the last three days and of the same day a week ago. So a weekend or a night is no problem.
func (r *Report) findQuiet(ctx context.Context, st store.Store) error {
	quiet := slices.DeleteFunc(slices.Clone(r.Receivers), func(receiver *Receiver) bool {
		return !receiver.Declared || receiver.problem != "" || receiver.Owed() > 0 || !r.isQuiet(receiver)
	})
	for _, days := range []int{1, 2, 3, 7} {
		if len(quiet) == 0 {
			return nil
		}
		usual, err := st.TallyHour(ctx, r.At.Add(-time.Hour).AddDate(0, 0, -days))
		if err != nil {
			return err
		}
		quiet = slices.DeleteFunc(quiet, func(receiver *Receiver) bool {
			return !slices.ContainsFunc(usual, func(sum store.Tally) bool {
				return sum.Receiver == receiver.Key && sum.Succeeded+sum.Failed >= usualDeliveries
			})
		})
	}
	if len(quiet) == 0 {
		return nil
	}
	keys := keysOf(quiet)
	var last time.Time
	for _, receiver := range quiet {
		last = clock.Latest(last, receiver.tallies[len(receiver.tallies)-1].Minute)
	}
	r.add(problem.Finding{ // it is one problem, because one program fires their events
		Kind: problem.Quiet, Receivers: keys, Since: last,
		What: fmt.Sprintf("no delivery came for %s since %s, unlike in this hour of other days", names(receiverNames(keys)), r.clock(last)),
	})
	return nil
}

// isQuiet reports whether the receiver worked before the last hour and not since.
func (r *Report) isQuiet(receiver *Receiver) bool {
	lastHour := since(receiver.tallies, r.At.Add(-tallySpan))
	return len(receiver.tallies) > 0 && !slices.ContainsFunc(lastHour, func(tally store.Tally) bool {
		return tally.Succeeded+tally.Failed+tally.Retried+max(0, tally.Owed) > 0
	})
}
