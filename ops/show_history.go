package ops

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/stored"
)

// History is what happened to deliveries in the last hour, day or week.
type History struct {
	Step    float64  `json:"step_seconds"` // the length of a period
	Periods []Period `json:"periods"`      // oldest first, without the current minute
	// Total is the sum of the periods, the current minute and ArrivedInGaps.
	Total Traffic `json:"total"`
	// ArrivedInGaps are the deliveries that arrived in minutes in which no relay counted the backlog.
	ArrivedInGaps int64 `json:"arrived_in_gaps"`
}

// Traffic counts what happened to deliveries.
type Traffic struct {
	// Arrived includes the deliveries that an operator has retried, and leaves out cancelled and replaced ones.
	Arrived   int64 `json:"arrived"`
	Succeeded int64 `json:"succeeded"`
	Failed    int64 `json:"failed"`          // for good
	Errors    int64 `json:"failed_attempts"` // with those that failed for good
}

func (t *Traffic) add(more Traffic) {
	t.Arrived += more.Arrived
	t.Succeeded += more.Succeeded
	t.Failed += more.Failed
	t.Errors += more.Errors
}

// Period is a part of a History.
type Period struct {
	At time.Time `json:"at"` // its beginning
	Traffic
	Backlog int64 `json:"backlog"` // the highest count of owed deliveries
	// Minutes is how many of its minutes have figures. With 0, the outcomes are unknown.
	Minutes int `json:"minutes"`
	// Counted is in how many of its minutes a relay counted the backlog. With 0, Arrived and Backlog are unknown.
	Counted int `json:"counted_minutes"`
}

const (
	oneDay         = 24 * time.Hour
	longestHistory = 7 * oneDay
	// openMinutes is how long the figures of a minute can still change, because their statements take time.
	openMinutes = 2 * time.Minute
	// keptHistories limits the memory of Histories. A week needs 650 kB.
	keptHistories = 16
)

// Histories reads the histories of one store. A week of 200 receivers has two million rows, so it keeps the
// minutes that are over, and then reads only new ones. The zero value is ready, also for concurrent use.
type Histories struct {
	mu   sync.Mutex
	kept map[string]*keptMinutes // by the names of the receivers
}

// Read returns the history of a receiver up to the time of a report. The empty receiver selects all.
// The span is between an hour and a week.
func (h *Histories) Read(ctx context.Context, r *Report, receiver string, span time.Duration) (*History, error) {
	if span < time.Hour || span > longestHistory {
		return nil, fmt.Errorf("read the history of %s: use a time between an hour and a week", span)
	}
	names, owed := r.namesInFigures(receiver)
	step := stepOf(span)
	current := r.At.Truncate(time.Minute)
	lastPeriod := current.Add(-time.Minute).Truncate(step)
	begin := lastPeriod.Add(step - span.Truncate(step))
	minutes, err := h.find(names).read(ctx, r.driver, names, begin, current)
	if err != nil {
		return nil, err
	}

	history := &History{Step: step.Seconds()}
	for at := begin; at.Before(current); at = at.Add(step) {
		history.Periods = append(history.Periods, Period{At: at})
	}
	history.add(minutes, current, step, owed)
	return history, nil
}

func stepOf(span time.Duration) time.Duration {
	switch {
	case span < oneDay:
		return time.Minute
	case span < longestHistory:
		return 15 * time.Minute
	}
	return time.Hour
}

// namesInFigures returns the names under which the store counts a receiver, and what they owe now.
func (r *Report) namesInFigures(receiver string) (names []string, owed int64) {
	if receiver == "" {
		return nil, r.Owed
	}
	for _, key := range r.renames.keys(receiver) {
		names = append(names, key, stored.NoteReceiver(key))
	}
	for _, one := range r.Receivers {
		if slices.Contains(names, one.Key) {
			owed += one.Owed()
		}
	}
	return names, owed
}

// add adds the minutes to their periods. owed is the backlog now.
func (h *History) add(minutes []port.Minute, current time.Time, step time.Duration, owed int64) {
	arrived, inGaps := arrivals(minutes, current, owed)
	h.ArrivedInGaps = inGaps
	h.Total.Arrived = inGaps
	for i, minute := range minutes {
		traffic := Traffic{
			Arrived: arrived[i], Succeeded: minute.Succeeded, Failed: minute.Failed, Errors: minute.Failed + minute.Retried,
		}
		h.Total.add(traffic)
		if !minute.At.Before(current) { // it is not over, and would look like a drop
			continue
		}
		period := &h.Periods[minute.At.Sub(h.Periods[0].At)/step]
		period.add(traffic)
		period.Minutes++
		if minute.Sampled {
			period.Counted++
			period.Backlog = max(period.Backlog, minute.Owed)
		}
	}
}

func (h *Histories) find(names []string) *keptMinutes {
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
	h.kept[key] = &keptMinutes{turn: make(chan struct{}, 1)}
	return h.kept[key]
}

// keptMinutes are the minutes from begin to before end. They do not change any more.
type keptMinutes struct {
	turn       chan struct{} // a lock that a caller can stop waiting for
	begin, end time.Time
	minutes    []port.Minute
}

// read returns the minutes from begin to the current one. It reads older ones day by day, so that each
// statement is short, and a call that runs out of time leaves less for the next one.
func (k *keptMinutes) read(
	ctx context.Context, from port.Figures, names []string, begin, current time.Time,
) ([]port.Minute, error) {
	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	closed := current.Add(-openMinutes)
	if k.end.After(current) || current.Sub(k.end) > oneDay { // the clock was set back, or the last call is long ago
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
	if oldest := current.Add(-longestHistory); k.begin.Before(oldest) {
		k.begin = oldest
	}
	k.end = closed
	k.minutes = all[indexOf(all, k.begin):indexOf(all, k.end)]
	return all[indexOf(all, begin):], nil
}

// indexOf returns the index of the first minute at or after a time.
func indexOf(minutes []port.Minute, at time.Time) int {
	i, _ := slices.BinarySearchFunc(minutes, at, func(m port.Minute, at time.Time) int { return m.At.Compare(at) })
	return i
}
