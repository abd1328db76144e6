package show

import (
	"context"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops/internal/read"
	"github.com/waybill-go/waybill/store"
)

// newestAttempts is how much of the history adds to the figures, which workers write every 10 s.
const newestAttempts = 2000

// Success is between At and At plus Precision.
type Success struct {
	At        time.Time
	Precision time.Duration
}

// LastSuccesses returns the last successes by current key.
func LastSuccesses(ctx context.Context, st store.Store, now *read.Overview) (map[string]Success, error) {
	attempts, err := st.History(ctx, store.HistoryFilter{Limit: newestAttempts})
	if err != nil {
		return nil, err
	}
	tallies, err := st.Tallies(ctx, now.At)
	if err != nil {
		return nil, err
	}
	last := map[string]Success{}
	add := func(receiver string, found Success) {
		if key := now.Renames.Current(receiver); found.At.After(last[key].At) && !now.IsAhead(found.At) {
			last[key] = found
		}
	}
	for _, attempt := range attempts {
		if attempt.Outcome == string(waybill.Succeeded) {
			add(attempt.Receiver, Success{At: attempt.EndedAt})
		}
	}
	for _, tally := range tallies {
		if tally.Succeeded > 0 {
			add(tally.Receiver, Success{tally.Minute, time.Minute})
		}
	}
	return last, nil
}
