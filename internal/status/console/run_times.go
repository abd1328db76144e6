package console

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/status/figures"
	"github.com/waybill-go/waybill/ops"
)

// RunTimes says how long a receiver's deliveries waited and ran in the last hour, day or week.
type RunTimes struct {
	Periods []Timing `json:"periods"` // the same as in the History
	Total   Timing   `json:"total"`
	Sampled bool     `json:"sampled"` // the history is too large to read, so only some of the runs are included
}

// Timing describes the runs that ended in a period.
type Timing struct {
	At   time.Time `json:"at"` // the beginning of the period
	Run  Spread    `json:"run"`
	Wait Spread    `json:"wait"` // from due to started; only first attempts, because others have a backoff
}

// RunTimes returns the times of a receiver, for the same periods as Read. It reads them once a minute at most.
func (h *Histories) RunTimes(ctx context.Context, report *ops.Report, receiver string, span time.Duration) (*RunTimes, error) {
	r := Of(report)
	begin, current, step, err := r.periods(span)
	if err != nil {
		return nil, err
	}
	key := timesKey{receiver, span, current.Unix()}
	if known, ok := h.times.Load(key); ok {
		return known.(*RunTimes), nil
	}
	names, _ := r.namesInFigures(receiver)
	runs, sampled, err := figures.TableOf(r.store).Runs(ctx, names, begin)
	if err != nil {
		return nil, err
	}
	byPeriod := make([][]figures.Run, (current.Sub(begin)+step-1)/step)
	for _, run := range runs {
		if !run.EndedAt.Before(begin) && run.EndedAt.Before(current) {
			i := run.EndedAt.Sub(begin) / step
			byPeriod[i] = append(byPeriod[i], run)
		}
	}
	times := &RunTimes{Total: timingOf(begin, slices.Concat(byPeriod...)), Sampled: sampled}
	for i, runs := range byPeriod {
		times.Periods = append(times.Periods, timingOf(begin.Add(time.Duration(i)*step), runs))
	}
	keepOnly(&h.times, key.minute)
	h.times.Store(key, times)
	return times, nil
}

type timesKey struct {
	receiver string
	span     time.Duration
	minute   int64
}

func keepOnly(times *sync.Map, minute int64) {
	for key := range times.Range {
		if key.(timesKey).minute != minute {
			times.Delete(key)
		}
	}
}

func timingOf(at time.Time, runs []figures.Run) Timing {
	var ran, waited []time.Duration
	for _, run := range runs {
		ran = append(ran, run.EndedAt.Sub(run.TakenAt))
		if run.Attempts == 1 {
			waited = append(waited, run.TakenAt.Sub(run.DueAt))
		}
	}
	return Timing{At: at, Run: spreadOf(ran), Wait: spreadOf(waited)}
}
