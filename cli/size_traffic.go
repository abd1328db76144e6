package cli

import (
	"cmp"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/internal/planner/files"
)

func addFormatFlags(flags *pflag.FlagSet, f *files.Format) {
	flags.StringVar(&f.TimeColumn, "time-column", "", "`column` of --arrivals-from with the arrival times")
	flags.StringVar(&f.TimeUnit, "time-unit", "", "`unit` of numeric times in --arrivals-from")
	flags.StringVar(&f.DateOrder, "date-order", "", "order of the dates in --arrivals-from: dmy or mdy")
	flags.StringVar(&f.RunColumn, "run-column", "", "`column` of --arrivals-from with the run times, or two as START,END")
	flags.StringVar(&f.RunUnit, "run-unit", "", "`unit` of the run times in --arrivals-from")
	flags.StringVar(&f.Decimal, "decimal", "", "decimal separator in --arrivals-from: point or comma")
	flags.StringVar(&f.CountColumn, "count-column", "", "`columns` of --arrivals-from with numbers of jobs, to be added up")
	flags.StringVar(&f.CountUnit, "count-unit", "", "`unit` of the numbers in --count-column: row, s, min, total or none")
	flags.StringVar(&f.Interval, "interval", "", "`time` that each row of --arrivals-from covers, or 0 if its time is exact")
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
	in, err := openInput(cmd.InOrStdin(), path)
	if err != nil {
		return nil, err
	}
	defer in.close()
	jobs, err := files.Read(in, in.name, format)
	return jobs, cmp.Or(err, refuseIf(err == nil && jobs.Runs != nil, cmd, "the file has the run times", "cv", "p99"))
}

// checkTraffic checks the flags that choose the traffic and the goal for its wait.
func (f *sizeFlags) checkTraffic(flags *pflag.FlagSet) error {
	given := flags.Changed
	notForFiles := firstGiven(flags, planner.LoadInputs, []string{"live", "lane", "since", "until", "lease", "no-window", "table"})
	period := firstGiven(flags, []string{"since", "until"})
	switch typed := firstGiven(flags, planner.LoadInputs, planner.RunInputs); {
	case given("wait") && f.Wait <= 0:
		return usagef("--wait %s: use a time above 0, such as 5s", f.Wait)
	case !(f.Growth >= 0.01 && f.Growth <= 1000):
		return usagef("--growth %g: use a factor from 0.01 to 1000, such as 2 for twice the traffic", f.Growth)
	case f.file == "store":
		return usagef("--arrivals-from store: use --live to replay a lane")
	case f.file != "" && notForFiles != "":
		return usagef("--arrivals-from and --%s can't be combined: remove one", notForFiles)
	case f.file != "" && f.check && !given("wait"):
		return usagef("--check needs --wait")
	case period != "" && !f.live:
		return usagef("--%s needs --live", period)
	case period != "" && typed != "":
		return usagef("--%s replays what happened, and --%s describes another load: remove one", period, typed)
	}
	return nil
}

// readFile reads the traffic of --arrivals-from.
func (a *app) readFile(cmd *cobra.Command, f *sizeFlags) error {
	jobs, err := a.readExport(cmd, f.file, f.format)
	if err != nil {
		return err
	}
	if f.source, err = planner.FromFile(f.file, jobs, f.Question); err != nil {
		return usagef("%v", err)
	}
	f.notes = jobs.Notes
	return nil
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
