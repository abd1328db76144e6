package problem

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const Quiet Kind = "quiet"

var quietKind = definition{
	Kind:    Quiet,
	Meaning: "Events have stopped arriving for a receiver that is usually busy at this time of day.",
	Reads:   unusuallyQuiet,
	Remedy: forReceiver("Check that your application is still firing these events. To list the latest deliveries:",
		command.ListNewest),
}

// usualDeliveries is how many deliveries an hour must usually have, so that an hour without any is a problem.
const usualDeliveries = 10

// unusuallyQuiet has the receivers that got nothing in the last hour, although they were busy in the same hour of
// the last three days and a week ago. So a weekend or a night is not unusual.
var unusuallyQuiet = read.NewFact(func(ctx context.Context, st store.Store, s *read.State) ([]*read.Receiver, error) {
	quiet := read.Where(s.Receivers, func(r *read.Receiver) bool {
		lastHour := s.Outcomes(r, read.TallySpan)
		seen := read.Finished(lastHour) + lastHour.Retried + lastHour.Withdrawn + lastHour.Owed
		return r.Declared && r.Owed() == 0 && len(r.Tallies) > 0 && seen == 0
	})
	for _, days := range []int{1, 2, 3, 7} {
		if len(quiet) == 0 {
			return nil, nil
		}
		usual, err := st.TallyHour(ctx, s.At.Add(-time.Hour).AddDate(0, 0, -days))
		if err != nil {
			return nil, err
		}
		quiet = read.Where(quiet, func(r *read.Receiver) bool {
			return slices.ContainsFunc(usual, func(sum store.Tally) bool {
				return sum.Receiver == r.Key && sum.Succeeded+sum.Failed >= usualDeliveries
			})
		})
	}
	return quiet, nil
})

// quiet is one problem for all receivers, because one program fires their events.
func quiet(s *read.State, open []*read.Receiver) []Finding {
	receivers := read.Where(open, func(r *read.Receiver) bool { return slices.Contains(unusuallyQuiet.In(s), r) })
	if len(receivers) == 0 {
		return nil
	}
	keys := read.KeysOf(receivers)
	var last time.Time
	for _, r := range receivers {
		last = clock.Latest(last, r.Tallies[len(r.Tallies)-1].Minute)
	}
	return []Finding{{
		Kind: Quiet, Receivers: keys, Since: last,
		What: fmt.Sprintf("no events have arrived for %s since %s, although this time of day is usually busy",
			phrase.Receivers(keys), s.Clock(last)),
	}}
}
