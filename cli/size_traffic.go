package cli

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/waybill-go/waybill/internal/base/runtimes"
	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/internal/planner/files"
	"github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/store"
)

var (
	// formatFlags describe the file of --arrivals-from.
	formatFlags = []string{
		"time-column", "time-unit", "date-order", "run-column", "run-unit", "decimal",
		"count-column", "count-unit", "interval",
	}
	// With loadFlags or runFlags, a question is about another load than the recorded one.
	loadFlags = []string{"backlog", "arrivals", "outage", "within", "rate"}
	runFlags  = []string{"run", "cv", "p50", "p99"}
)

func addFormatFlags(flags *pflag.FlagSet, f *files.Format) {
	flags.StringVar(&f.TimeColumn, "time-column", "", "`column` with the arrival times")
	flags.StringVar(&f.TimeUnit, "time-unit", "", "`unit` of numeric times")
	flags.StringVar(&f.DateOrder, "date-order", "", "dmy or mdy")
	flags.StringVar(&f.RunColumn, "run-column", "", "`column` with the run times, or two as START,END")
	flags.StringVar(&f.RunUnit, "run-unit", "", "`unit` of the run times")
	flags.StringVar(&f.Decimal, "decimal", "", "point or comma")
	flags.StringVar(&f.CountColumn, "count-column", "", "`columns` with numbers of jobs, to be added up")
	flags.StringVar(&f.CountUnit, "count-unit", "", "`unit` of those numbers: row, s, min, total or none")
	flags.StringVar(&f.Interval, "interval", "", "`time` that each row covers, or 0 if its time is exact")
}

// firstGiven returns the first of the flags that is on the command line, or "".
func firstGiven(flags *pflag.FlagSet, names ...[]string) string {
	for _, name := range slices.Concat(names...) {
		if flags.Changed(name) {
			return name
		}
	}
	return ""
}

// readExport reads the file of --arrivals-from. A typed run time replaces those in the file.
func (a *app) readExport(cmd *cobra.Command, path string, format files.Format) (*files.Jobs, error) {
	if err := format.Check(); err != nil {
		return nil, usagef("%v", err)
	}
	format.WithoutRuns = firstGiven(cmd.Flags(), []string{"run", "p50", "rate"}) != ""
	a.unusedIf(format.WithoutRuns, cmd, "you have passed a run time", "run-column", "run-unit")
	in, err := openInput(cmd.InOrStdin(), path)
	if err != nil {
		return nil, err
	}
	defer in.close()
	jobs, err := files.Read(in, in.name, format)
	a.unusedIf(err == nil && jobs.Runs != nil, cmd, "the file has the run times", "cv", "p99")
	return jobs, err
}

// checkTraffic checks the flags that choose the traffic and the goal for its wait.
func (f *sizeFlags) checkTraffic(flags *pflag.FlagSet) error {
	given := flags.Changed
	notForFiles := firstGiven(flags, loadFlags, []string{"live", "lane", "since", "lease", "no-window", "table"})
	switch typed := firstGiven(flags, loadFlags, runFlags); {
	case given("wait") && f.Wait <= 0:
		return usagef("--wait %s: use a time above 0, such as 5s", f.Wait)
	case !(f.growth >= 0.01 && f.growth <= 1000):
		return usagef("--growth %g: use a factor from 0.01 to 1000, such as 2 for twice the traffic", f.growth)
	case f.file == "store":
		return usagef("--arrivals-from store: use --live to replay a lane")
	case f.file != "" && notForFiles != "":
		return usagef("--arrivals-from and --%s can't be combined: remove one", notForFiles)
	case f.file != "" && f.check && !given("wait"):
		return usagef("--check needs --wait")
	case given("since") && !f.live:
		return usagef("--since needs --live")
	case given("since") && typed != "":
		return usagef("--since replays what happened, and --%s describes another load: remove one", typed)
	}
	return nil
}

// readFile reads the traffic of --arrivals-from.
func (a *app) readFile(cmd *cobra.Command, f *sizeFlags) error {
	jobs, err := a.readExport(cmd, f.file, f.format)
	if err != nil {
		return err
	}
	if jobs.Runs == nil {
		_, run, cv, err := f.Apply(0, f.Load.Run, f.Load.CV)
		switch {
		case err != nil:
			return usagef("%v", err)
		case run <= 0:
			return usagef("%s doesn't seem to have run times: pass their average as --run, or name their column "+
				"with --run-column and --run-unit, or the times of their start and end with --run-column START,END", f.file)
		case !(cv >= 0) || math.IsInf(cv*cv, 1):
			return usagef("--cv %g: use a number that is 0 or more, such as 0.5", cv)
		}
		runs := runtimes.New(0, run.Seconds(), cv)
		for range jobs.Due {
			jobs.Runs = append(jobs.Runs, runs.Next(1))
		}
		if cv > 0 {
			jobs.Notes = append(jobs.Notes, fmt.Sprintf("The run times are random, with --cv %.2g.", cv))
		}
	}
	f.P50, f.P99 = 0, 0
	f.trace = traceOf(jobs)
	return nil
}

func traceOf(jobs *files.Jobs) *replay.Trace {
	t := replay.FromTimes(jobs.Start, jobs.Due, jobs.Runs)
	t.Notes, t.Missing, t.Interval = jobs.Notes, jobs.Missing, jobs.Interval.Seconds()
	if jobs.Minutes != nil {
		var periods []replay.Period
		for _, period := range jobs.Periods {
			periods = append(periods, replay.Period{From: period.From.Seconds(), To: period.To.Seconds()})
		}
		t.SetSample(periods, jobs.Minutes)
	}
	return t
}

// readLane reads the traffic of --live. Unless the flags ask for a replay, the averages can answer without it.
func (a *app) readLane(cmd *cobra.Command, st store.Store, f *sizeFlags) (err error) {
	if firstGiven(cmd.Flags(), loadFlags, runFlags) != "" {
		return nil
	}
	f.Question = planner.ForPeriod(f.Question, f.since, time.Now())
	f.trace, err = replay.OfLane(cmd.Context(), st, f.lane, f.since)
	switch {
	case err == nil:
	case f.Wait > 0 || !f.since.IsZero() || errors.Is(err, replay.ErrExplained):
		return f.noAnswer(cmd, fmt.Errorf("replay lane %s: %w", f.lane, err))
	case !errors.Is(err, replay.ErrTooFew):
		a.log.Warn("history not replayed, so the answer is based on averages", "error", err)
	}
	return cmd.Context().Err()
}

// answer replays the traffic if there is any, and otherwise calculates with averages.
func (f *sizeFlags) answer(flags *pflag.FlagSet) (forecast *planner.Report, err error) {
	q := f.Question
	q.Load.Arrivals *= f.growth
	if f.trace == nil {
		return planner.New(q)
	}
	if f.live { // for the leases, the timeouts and the JSON of the current load
		current := q
		current.Wait = 0
		if forecast, err = planner.New(current); err != nil {
			return nil, err
		}
	}
	q.ProcessesGiven, q.SlotsGiven = flags.Changed("processes"), flags.Changed("slots")
	if !flags.Changed("rate-limit") {
		q.Load.RateLimit = 0 // the trace has the receivers' own limits
	}
	replay, err := planner.NewReplay(q, f.trace, f.growth, f.running)
	if err != nil {
		return nil, err
	}
	return planner.WithReplay(forecast, replay), nil
}

// fileJSON has those keys of a report that a file can answer.
type fileJSON struct {
	Slots     int             `json:"slots_needed,omitempty"`
	WaitGoal  float64         `json:"wait_goal_seconds"`
	UsualWait float64         `json:"usual_wait_seconds"`
	LongWait  float64         `json:"long_wait_seconds"`
	Replay    *planner.Replay `json:"replay"`
	Doubt     string          `json:"doubt,omitempty"`
	Notes     []string        `json:"notes,omitempty"`
}
