package show

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/status/figures"
)

// LongestHistory is the longest time that Minutes keeps.
const LongestHistory = 7 * oneDay

const (
	oneDay = 24 * time.Hour
	// openMinutes is how long the figures of a minute can still change, because their statements take time.
	openMinutes = 2 * time.Minute
	// keptHistories limits the memory of Minutes. A week needs 800 kB.
	keptHistories = 16
)

// Minutes reads the figures of one store. A week of 200 receivers has two million rows, so it keeps the minutes that
// are over, and then reads only new ones. The zero value is ready, even for concurrent use.
type Minutes struct {
	mu   sync.Mutex
	kept map[string]*keptMinutes // by the names of the receivers
}

// Read returns the minutes of receivers from begin to the current one. nil selects all receivers.
func (h *Minutes) Read(
	ctx context.Context, from figures.Table, names []string, begin, current time.Time,
) ([]figures.Minute, error) {
	return h.find(names).read(ctx, from, names, begin, current)
}

func (h *Minutes) find(names []string) *keptMinutes {
	h.mu.Lock()
	defer h.mu.Unlock()
	key := fmt.Sprintf("%q", names)
	if h.kept[key] != nil {
		return h.kept[key]
	}
	if h.kept == nil {
		h.kept = map[string]*keptMinutes{}
	}
	for other := range h.kept {
		if len(h.kept) >= keptHistories && other != "[]" { // that of all receivers costs the most
			delete(h.kept, other)
		}
	}
	h.kept[key] = &keptMinutes{lock: make(chan struct{}, 1)}
	return h.kept[key]
}

// keptMinutes are the minutes from begin to before end. They do not change any more.
type keptMinutes struct {
	lock       chan struct{} // a channel, so that a caller can stop waiting for it
	begin, end time.Time
	minutes    []figures.Minute
}

// read returns the minutes from begin to the current one. It reads older ones day by day, so that each
// statement is short, and a call that runs out of time leaves less for the next one.
func (k *keptMinutes) read(
	ctx context.Context, from figures.Table, names []string, begin, current time.Time,
) ([]figures.Minute, error) {
	select {
	case k.lock <- struct{}{}:
		defer func() { <-k.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	closed := current.Add(-openMinutes)
	if k.end.After(current) || current.Sub(k.end) > oneDay { // the clock was set back, or the last call was long ago
		k.begin, k.end, k.minutes = closed, closed, nil
	}
	for k.begin.After(begin) {
		earlier := k.begin.Add(-min(oneDay, k.begin.Sub(begin)))
		older, err := from.Minutes(ctx, names, earlier, k.begin)
		if err != nil {
			return nil, err
		}
		k.begin, k.minutes = earlier, append(older, k.minutes...)
	}
	newer, err := from.Minutes(ctx, names, k.end, current.Add(time.Minute))
	if err != nil {
		return nil, err
	}
	all := slices.Concat(k.minutes, newer)
	if oldest := current.Add(-LongestHistory); k.begin.Before(oldest) {
		k.begin = oldest
	}
	k.end = closed
	k.minutes = all[indexOf(all, k.begin):indexOf(all, k.end)]
	return all[indexOf(all, begin):], nil
}

// indexOf returns the index of the first minute at or after a time.
func indexOf(minutes []figures.Minute, at time.Time) int {
	i, _ := slices.BinarySearchFunc(minutes, at, func(m figures.Minute, at time.Time) int { return m.At.Compare(at) })
	return i
}
