package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/waybill-go/waybill/cli/internal/legacy"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/sizing"
	"github.com/waybill-go/waybill/store"
)

// This file keeps the commands and flags of format 1 (commit e0858d5) working. The help shows none of them.
// A name that exists in both releases has today's meaning. Package legacy has the URLs and JSON keys.

// addOldFlags adds the old flags of the command with this name.
func (a *app) addOldFlags(name string, cmd *cobra.Command) {
	old := pflag.NewFlagSet(name, pflag.ContinueOnError)
	in := func(names ...string) bool { return slices.Contains(names, name) }
	if in("relay", "worker", "fire") {
		old.String("wake", "", "notify, or poll for --poll-only")
		old.Duration("wake-interval", 0, "notifications are limited automatically, or by --notify-interval")
	}
	if in("relay", "worker") {
		old.Bool("strict", false, "a RabbitMQ queue with other arguments is used, with a warning")
	}
	if in("relay", "simulate") {
		old.String("window", "", "auto, or off for --no-window")
		old.Duration("window-horizon", 0, "as --max-wait")
	}
	if in("size", "simulate") {
		old.Int("workers", 0, "as --slots")
	}
	switch name {
	case "relay":
		old.Duration("orphan-after", 0, "deliveries to undeclared receivers stay pending")
	case "status":
		old.StringSlice("admin", nil, "the state of all processes is read from the database")
	case "health":
		old.Duration("timeout", 5*time.Second, "longest wait for the answer")
	case "simulate":
		old.Float64("rate", 0, "rows per second that all workers settle")
		old.Int("newest", storedRows, "number of rows for --arrivals-from store")
		old.Int("max-events", 0, "number of events after which the simulation stops")
	case "migrate":
		addOldMigrations(cmd)
	}
	old.VisitAll(func(flag *pflag.Flag) {
		flag.Hidden = true
		if in("relay", "worker", "fire") {
			flag.Annotations = map[string][]string{variables: {variableName(flag.Name)}}
		}
	})
	cmd.Flags().AddFlagSet(old)
	cmd.PreRunE = func(*cobra.Command, []string) (err error) {
		old.VisitAll(func(flag *pflag.Flag) {
			if flag.Changed || variableOf(flag) != "" {
				err = cmp.Or(err, a.applyOldFlag(cmd, flag))
			}
		})
		return err
	}
}

func (a *app) applyOldFlag(cmd *cobra.Command, flag *pflag.Flag) error {
	name, value := "--"+flag.Name, flag.Value.String()
	if !flag.Changed {
		name = variableOf(flag)
	}
	// A flag overrides a variable. Of two flags or two variables, today's name wins.
	set := func(successor, value string, rivals ...string) error {
		flags := cmd.Flags()
		hasRival := variableOf(cmd.Flag(successor)) != "" || slices.ContainsFunc(rivals, flags.Changed)
		if flags.Changed(successor) || (!flag.Changed && hasRival) {
			return nil
		}
		return flags.Set(successor, value)
	}
	switch flag.Name {
	case "wake":
		if value != "notify" && value != "poll" {
			return usagef("%s: use notify or poll", name)
		}
		return set("poll-only", fmt.Sprint(value == "poll"))
	case "window":
		if value != "auto" && value != "off" {
			return usagef("%s: use auto or off", name)
		}
		return set("no-window", fmt.Sprint(value == "off"), "max-wait")
	case "window-horizon":
		if off, _ := cmd.Flags().GetBool("no-window"); off && !flag.Changed {
			return nil
		}
		return set("max-wait", value)
	case "workers":
		return set("slots", value)
	case "wake-interval", "strict", "orphan-after", "admin":
		legacy.WarnIgnored(a.log, name, flag.Usage)
	}
	return nil
}

func addOldMigrations(migrate *cobra.Command) {
	withFlag := func(flag string) func(*cobra.Command, []string) error {
		return func(cmd *cobra.Command, _ []string) error {
			if err := migrate.Flags().Set(flag, "true"); err != nil {
				return err
			}
			return migrate.RunE(cmd, nil)
		}
	}
	migrate.AddCommand(
		&cobra.Command{Use: "up", Hidden: true, Args: cobra.NoArgs, RunE: migrate.RunE},
		&cobra.Command{Use: "status", Hidden: true, Args: cobra.NoArgs, RunE: withFlag("status")},
		&cobra.Command{Use: "print", Hidden: true, Args: cobra.NoArgs, RunE: withFlag("print")},
	)
	down := &cobra.Command{Use: "down", Hidden: true, Args: cobra.NoArgs, RunE: func(*cobra.Command, []string) error {
		return errors.New("migrate down changes nothing, because migrations only go forward: see docs/operate/upgrade.md")
	}}
	down.Flags().Bool("force", false, "has no effect")
	down.Flags().Bool("queue", false, "has no effect")
	migrate.AddCommand(down)
	for _, old := range migrate.Commands() {
		old.Annotations = migrate.Annotations
	}
}

func healthTimeout(cmd *cobra.Command) (time.Duration, error) {
	timeout, err := cmd.Flags().GetDuration("timeout")
	if timeout <= 0 {
		return 0, usagef("--timeout %s: use a time above 0", timeout)
	}
	return timeout, err
}

// applyOldFlags changes a complete simulation.
func (f *simulateFlags) applyOldFlags(flags *pflag.FlagSet) error {
	s := &f.simulation
	given := flags.Changed
	f.newest, _ = flags.GetInt("newest") // addOldFlags has added these flags
	rate, _ := flags.GetFloat64("rate")
	if given("max-events") {
		s.MaxEvents, _ = flags.GetInt("max-events")
	}
	switch {
	case f.newest < 1 || s.MaxEvents < 1:
		return usagef("--newest and --max-events must be 1 or more")
	case !given("rate"):
		return nil
	case !(rate > 0) || math.IsInf(rate, 1):
		return usagef("--rate %g: use a number above 0", rate)
	case given("run") && !given("slots"):
		s.Workers = max(1, int(math.Round(rate*s.Run.Seconds())))
	case given("run") && math.Abs(float64(s.Workers)/s.Run.Seconds()-rate) > rate/100:
		return usagef("--rate is not --slots ÷ --run: remove one")
	}
	s.Run = time.Duration(float64(s.Workers) / rate * float64(time.Second))
	if s.Steady && !given("arrivals") {
		s.Arrivals = 0.8 * rate
	}
	return nil
}

// asksForBatch reports whether size has only a lease and a run.
func asksForBatch(flags *pflag.FlagSet) bool {
	others := []string{
		"backlog", "arrivals", "rate", "rate-limit", "slots", "within", "live", "table", "plot", "check",
		"wait", "arrivals-from",
	}
	return flags.Changed("lease") && flags.Changed("run") && !slices.ContainsFunc(others, flags.Changed)
}

// sizeBatch prints how many runs fit into a lease, one after the other.
func sizeBatch(cmd *cobra.Command, load sizing.Load) error {
	if load.Lease <= 0 || load.Run <= 0 {
		return usagef("--lease and --run must be above 0")
	}
	if load.Run-load.Lease > load.Lease/10 {
		return fmt.Errorf("a run of %s does not fit into a lease of %s: use a longer lease", load.Run, load.Lease)
	}
	answer, text := legacy.Batch(cmd.Flags(), load.Lease, load.Run)
	return printAs(cmd, answer, func(out io.Writer) { fmt.Fprint(out, text) })
}

// statusJSON returns the output of status --json, with the old keys.
func statusJSON(cmd *cobra.Command, st store.Store, report *ops.Report) any {
	withLive := cmd.Flags().Changed("admin") || os.Getenv(variableName("admin")) != ""
	return legacy.StatusJSON(cmd.Context(), st, report, withLive)
}
