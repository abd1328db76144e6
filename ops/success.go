package ops

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// Success says when a receiver last succeeded, under any of its keys.
type Success struct {
	Receiver string `json:"receiver"`
	Lane     string `json:"lane,omitempty"`
	// Last is null if no success is known. It can be rounded to the minute.
	Last *time.Time `json:"last_success"`
}

// LastSuccesses returns when each receiver last succeeded, even if its events have since been deleted. The list is
// sorted by name. If quietFor is positive, it only includes receivers that haven't succeeded within that time.
//
// The receivers are the subscribers, and those that this program or a running process declares. If there are
// none, they are all that ever succeeded.
//
// The time is exact to a minute. Workers record it every 10 seconds. Until then, or if the worker is killed, a
// success is missing if its event is deleted or if 2,000 later attempts have ended.
func LastSuccesses(ctx context.Context, st store.Store, quietFor time.Duration) ([]Success, error) {
	if quietFor < 0 {
		return nil, wrongInput("list the receivers that have been quiet for %s: the time is negative", quietFor)
	}
	now, err := read.OverviewOf(ctx, st)
	if err != nil {
		return nil, err
	}
	last, err := successTimes(ctx, st, now)
	if err != nil {
		return nil, err
	}
	subscriptions, err := read.Subscriptions(ctx, st)
	if err != nil {
		return nil, err
	}
	keys := read.Where(now.DeclaredKeys(), func(key string) bool { return now.Renames[key] == "" })
	for _, subscription := range subscriptions {
		keys = append(keys, now.Renames.Current(subscription.Receiver))
	}
	keys = read.SortedSet(keys)
	if len(keys) == 0 {
		keys = slices.Sorted(maps.Keys(last))
	}
	list := []Success{}
	for _, key := range keys {
		success := Success{Receiver: key, Lane: now.LaneOf(key)}
		if found, ok := last[key]; ok {
			if quietFor > 0 && now.Age(found.At)-found.Precision < quietFor {
				continue
			}
			success.Last = &found.At
		}
		list = append(list, success)
	}
	return list, nil
}

// newestAttempts is how much of the history adds to the figures, which workers write every 10 s.
const newestAttempts = 2000

// successTime is between At and At plus Precision.
type successTime struct {
	At        time.Time
	Precision time.Duration
}

// successTimes returns the last successes by current key.
func successTimes(ctx context.Context, st store.Store, now *read.Overview) (map[string]successTime, error) {
	attempts, err := st.History(ctx, store.HistoryFilter{Limit: newestAttempts})
	if err != nil {
		return nil, err
	}
	tallies, err := st.Tallies(ctx, now.At)
	if err != nil {
		return nil, err
	}
	last := map[string]successTime{}
	add := func(receiver string, found successTime) {
		if key := now.Renames.Current(receiver); found.At.After(last[key].At) && !now.IsAhead(found.At) {
			last[key] = found
		}
	}
	for _, attempt := range attempts {
		if attempt.Outcome == string(waybill.Succeeded) {
			add(attempt.Receiver, successTime{At: attempt.EndedAt})
		}
	}
	for _, tally := range tallies {
		if tally.Succeeded > 0 {
			add(tally.Receiver, successTime{tally.Minute, time.Minute})
		}
	}
	return last, nil
}
