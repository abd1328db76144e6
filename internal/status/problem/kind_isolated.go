package problem

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/killed"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const Isolated Kind = "isolated"

var isolatedKind = definition{
	Kind:    Isolated,
	Meaning: "Deliveries have lost several runs, so they are waiting to run one at a time.",
	Reads:   isolatedRows,
	Remedy: func(f Finding) Remedy {
		return do("This ends by itself. If you know that they didn't cause the crashes, run them all now:", command.RetryNow(f.Receiver(), ""))
	},
	Links: showDeliveries,
}

var isolatedRows = read.NewFact(readIsolated)

func readIsolated(ctx context.Context, st store.Store, s *read.State) ([]store.Delivery, error) {
	ids := s.Isolated()
	if len(ids) == 0 {
		return nil, nil
	}
	rows, err := st.Deliveries(ctx, store.Filter{IDs: ids[:min(len(ids), read.PageSize)], Limit: -1})
	return read.Where(rows, killed.IsIsolated), err
}

// isolated reports these deliveries alongside any other cause. They only explain why their receiver is late if its
// other deliveries start on time.
func isolated(s *read.State, open []*read.Receiver) (found []Finding) {
	for _, r := range s.Receivers {
		rows := read.Where(isolatedRows.In(s), func(d store.Delivery) bool {
			return d.Receiver == r.Key && !r.IsPausedKey(d.Target)
		})
		if len(rows) == 0 || r.IsPaused() {
			continue
		}
		var since time.Time
		for _, d := range rows {
			since = clock.EarliestSet(since, d.DueAt)
		}
		explained := read.Where(open, func(o *read.Receiver) bool { return o == r && !s.WaitsFor(r, read.LateAfter) })
		found = append(found, about(r, Finding{
			Kind: Isolated, Explains: read.KeysOf(explained), Since: since, Deliveries: int64(len(rows)),
			Stalled: true,
			What:    fmt.Sprintf("%s has %s waiting to run one at a time", r.Name, r.Nouns().Count(int64(len(rows)), "delivery", "deliveries")),
			Details: []string{"Each has had at least three runs that ended without an outcome. " +
				r.Nouns().Say("Workers keep such deliveries apart, in case one of them causes crashes.")},
		}))
	}
	return found
}
