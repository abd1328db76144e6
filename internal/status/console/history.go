package console

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/figures"
	"github.com/waybill-go/waybill/internal/status/show"
	"github.com/waybill-go/waybill/ops"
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
	// Arrived includes the deliveries that an operator has retried.
	Arrived   int64 `json:"arrived"`
	Succeeded int64 `json:"succeeded"`
	Failed    int64 `json:"failed"`          // for good
	Errors    int64 `json:"failed_attempts"` // with those that failed for good
	Expired   int64 `json:"expired"`
	Cancelled int64 `json:"cancelled"` // or replaced, but not expired
}

func (t *Traffic) add(more Traffic) {
	t.Arrived += more.Arrived
	t.Succeeded += more.Succeeded
	t.Failed += more.Failed
	t.Errors += more.Errors
	t.Expired += more.Expired
	t.Cancelled += more.Cancelled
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

const longestHistory = 7 * 24 * time.Hour

// Histories reads the histories of one store, and keeps the run times of the current minute.
// The zero value is ready, even for concurrent use.
type Histories struct {
	times sync.Map // the *RunTimes of the current minute, by timesKey
}

// Read returns the history of a receiver up to the time of a report. The empty receiver selects all.
// The span is between an hour and a week.
func (h *Histories) Read(ctx context.Context, report *ops.Report, receiver string, span time.Duration) (*History, error) {
	r := Of(report)
	begin, current, step, err := r.periods(span)
	if err != nil {
		return nil, err
	}
	names, owed := r.namesInFigures(receiver)
	minutes, err := readMinutes(ctx, figures.TableOf(r.store), names, begin, current.Add(time.Minute))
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

// readMinutes reads a day at a time to keep each statement short, because a week of 200 receivers has two million rows.
func readMinutes(ctx context.Context, from figures.Table, names []string, begin, end time.Time) (all []figures.Minute, err error) {
	for begin.Before(end) {
		next := begin.Add(min(24*time.Hour, end.Sub(begin)))
		day, err := from.Minutes(ctx, names, begin, next)
		if err != nil {
			return nil, err
		}
		all, begin = append(all, day...), next
	}
	return all, nil
}

// periods divides the span before a report into steps, from begin to the start of the current minute.
func (r Report) periods(span time.Duration) (begin, current time.Time, step time.Duration, err error) {
	if span < time.Hour || span > longestHistory {
		return begin, current, 0, input.Errorf("read the history of %s: use a time between an hour and a week", span)
	}
	step = stepOf(span)
	current = r.At.Truncate(time.Minute)
	lastPeriod := current.Add(-time.Minute).Truncate(step)
	return lastPeriod.Add(step - span.Truncate(step)), current, step, nil
}

func stepOf(span time.Duration) time.Duration {
	switch {
	case span < 24*time.Hour:
		return time.Minute
	case span < longestHistory:
		return 15 * time.Minute
	}
	return time.Hour
}

// namesInFigures returns the names under which the store counts a receiver, and what they owe now.
func (r Report) namesInFigures(receiver string) (names []string, owed int64) {
	if receiver == "" {
		return nil, r.Owed
	}
	for _, key := range r.state.Renames.Keys(receiver) {
		names = append(names, key, stored.PlaceholderReceiver(key))
	}
	for _, one := range r.Receivers {
		if slices.Contains(names, one.Key) {
			owed += one.Owed
		}
	}
	return names, owed
}

// add adds the minutes to their periods. owed is the backlog now.
func (h *History) add(minutes []figures.Minute, current time.Time, step time.Duration, owed int64) {
	arrived, inGaps := show.Arrivals(minutes, current, owed)
	h.ArrivedInGaps = inGaps
	h.Total.Arrived = inGaps
	for i, minute := range minutes {
		traffic := Traffic{
			Arrived: arrived[i], Succeeded: minute.Succeeded, Failed: minute.Failed, Errors: minute.Failed + minute.Retried,
			Expired: minute.Expired, Cancelled: minute.Cancelled,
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

// Minute is what a receiver did in one minute.
type Minute struct {
	At     time.Time `json:"at"`
	In     int64     `json:"in"`     // deliveries that arrived
	Done   int64     `json:"done"`   // deliveries that succeeded
	Failed int64     `json:"failed"` // deliveries that failed for good
	Errors int64     `json:"errors"` // failed attempts
	Owed   int64     `json:"owed"`
	// Unknown reports that the minute has no figures, as when no relay ran.
	Unknown bool `json:"unknown,omitempty"`
}

// LastHour returns the last 60 minutes of a receiver, oldest first. The last one is not over yet.
func (r Report) LastHour(receiver *ops.Receiver) []Minute {
	current := r.At.Truncate(time.Minute)
	begin := current.Add(-59 * time.Minute)
	hour := make([]Minute, 60)
	for i := range hour {
		hour[i] = Minute{At: begin.Add(time.Duration(i) * time.Minute), Unknown: true}
	}
	minutes := figures.SumMinutes(slices.Concat(r.state.Samples, r.stateOf(receiver).Tallies), begin, current.Add(time.Minute))
	arrived, _ := show.Arrivals(minutes, current, receiver.Owed-receiver.Unplanned)
	var owed int64 // at the last sample
	for i, minute := range minutes {
		in := minute.Finished() // the best estimate without a sample
		if minute.Sampled {
			in, owed = arrived[i], minute.Owed
		}
		hour[minute.At.Sub(begin)/time.Minute] = Minute{
			At: minute.At, In: in, Done: minute.Succeeded, Failed: minute.Failed, Errors: minute.Failed + minute.Retried,
			Owed: owed,
		}
	}
	return hour
}
