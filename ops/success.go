package ops

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// Success says when a receiver last succeeded, under any of its keys.
type Success struct {
	Receiver string `json:"receiver"`
	Lane     string `json:"lane,omitempty"`
	// Last is null if no success is known. It can be rounded to the minute.
	Last *time.Time `json:"last_success"`
}

// newestAttempts is how much of the history adds to the figures, which workers write every 10 s.
const newestAttempts = 2000

// LastSuccesses returns the last success of each receiver, by key, also if its events are deleted.
// With quietFor above 0 it returns only those without a success in that time.
//
// The receivers are those that this program or a running process declares. If there are none, they
// are all that ever succeeded.
func LastSuccesses(ctx context.Context, st store.Store, quietFor time.Duration) ([]Success, error) {
	if quietFor < 0 {
		return nil, fmt.Errorf("list the receivers that are quiet for %s: the time is negative", quietFor)
	}
	r, err := readReport(ctx, st)
	if err != nil {
		return nil, err
	}
	last, err := r.readSuccesses(ctx, st)
	if err != nil {
		return nil, err
	}
	r.addReceivers(nil)
	r.hideFormerKeys()
	keys := keysOf(r.Receivers)
	if len(keys) == 0 {
		keys = slices.Sorted(maps.Keys(last))
	}
	list := []Success{}
	for _, key := range keys {
		success := Success{Receiver: key, Lane: r.laneOf(key)}
		if found, ok := last[key]; ok {
			if quietFor > 0 && r.At.Sub(found.at)-found.precision < quietFor {
				continue
			}
			success.Last = &found.at
		}
		list = append(list, success)
	}
	return list, nil
}

// lastSuccess is between at and at plus precision.
type lastSuccess struct {
	at        time.Time
	precision time.Duration
}

// readSuccesses returns the last successes by current key.
func (r *Report) readSuccesses(ctx context.Context, st store.Store) (map[string]lastSuccess, error) {
	attempts, err := st.History(ctx, store.HistoryFilter{Limit: newestAttempts})
	if err != nil {
		return nil, err
	}
	tallies, err := st.Tallies(ctx, r.At)
	if err != nil {
		return nil, err
	}
	last := map[string]lastSuccess{}
	add := func(receiver string, found lastSuccess) {
		if key := r.renames.current(receiver); found.at.After(last[key].at) && !r.isAhead(found.at) {
			last[key] = found
		}
	}
	for _, attempt := range attempts {
		if attempt.Outcome == string(waybill.Succeeded) {
			add(attempt.Receiver, lastSuccess{at: attempt.EndedAt})
		}
	}
	for _, tally := range tallies {
		if tally.Succeeded > 0 {
			add(tally.Receiver, lastSuccess{tally.Minute, time.Minute})
		}
	}
	return last, nil
}
