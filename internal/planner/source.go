package planner

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/runtimes"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/planner/files"
	"github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// Source is a lane or a file. With the zero value, there are only the averages in the request.
type Source struct {
	Traffic  func(context.Context) (*replay.Trace, error)
	measured Question
}

// FromLane returns a running lane with its history in a period. By default, that begins a week ago and ends now.
func FromLane(ctx context.Context, st store.Store, name string, m ops.Measurement, since, until time.Time) Source {
	return Source{
		Traffic:  func(ctx context.Context) (*replay.Trace, error) { return replay.OfLane(ctx, st, name, since, until) },
		measured: questionOf(name, m, declarationsOf(ctx, st, name), since),
	}
}

// declarationsOf returns the program's registry if that has the lane, and otherwise what the lane's service has recorded.
func declarationsOf(ctx context.Context, st store.Store, lane string) *waybill.Registry {
	own := st.Info().Registry
	if len(own.Receivers(lane)) > 0 {
		return own
	}
	if records, err := owners.Read(ctx, st.Tables()); err == nil { // the advice can do without
		for _, receiver := range records.Receivers {
			if receiver.Lane != lane {
				continue
			}
			if recorded := records.Declaring(own, receiver.Name); recorded != nil {
				return recorded
			}
		}
	}
	return own
}

// Question returns the question for a lane as it is running. Each request needs its own, because [Answer] updates its Live.
func (s Source) Question() Question {
	s.measured.Live = new(*s.measured.Live)
	return s.measured
}

// FromFile returns the jobs of a file. If they don't have run times, it adds random ones as the question describes them.
func FromFile(name string, jobs *files.Jobs, q Question) (Source, error) {
	if jobs.Runs == nil {
		_, run, cv, err := q.Apply(0, q.Load.Run, q.Load.CV)
		switch {
		case err != nil:
			return Source{}, err
		case run <= 0:
			return Source{}, fmt.Errorf("%s doesn't seem to have run times: pass their average as --run, or name their column "+
				"with --run-column and --run-unit, or the times of their start and end with --run-column START,END", name)
		case !(cv >= 0) || math.IsInf(cv*cv, 1):
			return Source{}, fmt.Errorf("--cv %g: use a number that is 0 or more, such as 0.5", cv)
		}
		runs := runtimes.New(0, run.Seconds(), cv)
		for range jobs.Due {
			jobs.Runs = append(jobs.Runs, runs.Next(1))
		}
		if cv > 0 {
			jobs.Notes = append(jobs.Notes, fmt.Sprintf("The run times are random, with --cv %.2g.", cv))
		}
	}
	return Source{Traffic: func(context.Context) (*replay.Trace, error) { return traceOf(jobs), nil }}, nil
}

func traceOf(jobs *files.Jobs) *replay.Trace {
	t := replay.FromTimes(jobs.Start, jobs.Due, jobs.Runs)
	t.Notes, t.Doubts, t.Missing, t.Interval = jobs.Notes, jobs.Doubts, jobs.Missing, jobs.Interval.Seconds()
	if jobs.OtherDue != nil {
		t.Other = replay.FromTimes(jobs.Start, jobs.OtherDue, jobs.Runs)
		t.Other.Interval = (jobs.Rounding - jobs.Interval).Seconds()
	}
	if jobs.Minutes != nil {
		t.SetSample(replay.Period{From: jobs.Period.From.Seconds(), To: jobs.Period.To.Seconds()}, jobs.Minutes)
	}
	return t
}
