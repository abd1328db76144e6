package problem

import (
	"context"
	"fmt"
	"net/url"
	"slices"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

const LeaseTooShort Kind = "lease_too_short"

var leaseTooShortKind = definition{
	Kind:      LeaseTooShort,
	Meaning:   "Many messages only reach a worker after their lease has expired.",
	Reads:     rulesChanged,
	Reporters: []reporter{shortLeases},
	Links:     sizingButton,
}

// staleSpan is the time in which stale messages count.
const staleSpan = 2 * read.RateSpan

// rulesChanged has the receivers with stale messages whose rules may have changed. A change releases
// the queued deliveries, so workers then get stale messages although the lease is long enough.
var rulesChanged = read.NewFact(func(ctx context.Context, st store.Store, s *read.State) (map[string]bool, error) {
	changed := map[string]bool{}
	for _, lane := range s.Lanes {
		receivers := s.ReceiversOf(lane.Name)
		if !slices.ContainsFunc(receivers, func(r *read.Receiver) bool { return s.Outcomes(r, staleSpan).Expired > 0 }) {
			continue
		}
		begin := s.At.Add(-staleSpan - lane.QueueLease)
		limited, err := s.ChangedSince(ctx, st, begin, func(a read.Action) bool { return a.Action == "limit" })
		if err != nil {
			return nil, err
		}
		// A new relay writes the declared rules.
		hasNewRelay := slices.ContainsFunc(s.RelaysOfLane(lane.Name), func(p store.Process) bool {
			return p.StartedAt.After(begin)
		})
		for _, r := range receivers {
			changed[r.Key] = slices.Contains(limited, r.Key) || (hasNewRelay && r.Flow != nil && read.HasRules(r.Flow))
		}
	}
	return changed, nil
})

// shortLeases finds lanes whose messages wait longer in the queue than their lease.
func shortLeases(s *read.State) (found []Finding) {
	const atLeast = 20
	for _, lane := range s.Lanes {
		var expired, taken int64
		for _, r := range s.ReceiversOf(lane.Name) {
			if sum := s.Outcomes(r, staleSpan); !rulesChanged.In(s)[r.Key] {
				expired += sum.Expired
				taken += sum.Expired + read.Attempts(sum)
			}
		}
		if expired >= atLeast && expired*10 >= taken {
			found = append(found, Finding{
				Kind: LeaseTooShort, Lane: lane.Name, Deliveries: expired,
				What: fmt.Sprintf("%s of %s in %s only reached a worker after their lease had expired",
					words.Grouped(expired), words.Count(taken, "message", "messages"), s.ListLanes(lane.Name)),
				Remedy: advise("These messages are sent twice, which wastes the workers' time. To measure how long the lease should be:",
					command.SizeLive(lane.Name)),
			})
		}
	}
	return found
}

func sizingButton(f Finding) []command.Button {
	return linkTo("Size the lease", "sizing/"+url.PathEscape(f.Lane))
}
