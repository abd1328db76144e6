package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) schedulesCommand() *cobra.Command {
	var key string
	cmd := a.look(&cobra.Command{
		Use:   "schedules",
		Short: "List or change the schedules",
		Long: `List the schedules with their last and next times, in UTC.

The schedules are read from the database, so you don't need a receivers file. RELAYS is the
number of running processes that can fire the schedule, not counting "relay --once".

A schedule from waybill.EveryKey has one line for all its keys. Use --key to see one of them,
or "bridge schedules keys" to list them.`,
		Example: "  bridge schedules\n  bridge schedules --json | jq -r '.[] | select(.overdue_seconds) | .name'",
	}, func(cmd *cobra.Command, st store.Store) error {
		if cmd.Flags().Changed("key") {
			return a.showScheduleKey(cmd, st, key)
		}
		schedules, err := ops.Schedules(cmd.Context(), st)
		if err != nil {
			return err
		}
		return printAs(cmd, schedules, func(out io.Writer) { a.printSchedules(out, schedules) })
	})
	cmd.Flags().StringVar(&key, "key", "", "show the times of this key, such as a customer, in each schedule that has it")
	cmd.AddCommand(a.scheduleKeysCommand())
	cmd.AddCommand(a.runScheduleCommand(), a.pauseScheduleCommand(), a.resumeScheduleCommand(), a.removeScheduleCommand())
	return cmd
}

func (a *app) runScheduleCommand() *cobra.Command {
	return a.scheduleAction(&cobra.Command{
		Use:   "run NAME",
		Short: "Fire a schedule's event once, now",
		Long: `Fire a schedule's event once, right now, even if the schedule is paused. This doesn't affect its
regular times.

The command only records your request. A running relay that declares the schedule fires it the
next time it polls, which by default is within a second. Run "bridge schedules" to see whether
it has fired.`,
		Example: "  bridge schedules run report.daily --reason 'the morning run had wrong prices'",
	}, ops.RunSchedule)
}

func (a *app) pauseScheduleCommand() *cobra.Command {
	var length time.Duration
	action := ops.Action{By: operator()}
	cmd := &cobra.Command{
		Use:   "pause NAME",
		Short: "Pause a schedule",
		Long: `Pause a schedule. Any times that fall within the pause are skipped, and won't be made up later.
Events that have already fired are still delivered.

The pause lasts until you run "bridge schedules resume", or for the time given with --for. If an
earlier pause lasts at least as long, it stays, unless you add --replace.`,
		Example: "  bridge schedules pause stock.sync --for 2h --reason 'stocktaking'",
	}
	a.withScheduleChange(cmd, &action,
		func(ctx context.Context, st store.Store, name string, action ops.Action) (ops.Effect, error) {
			if err := checkPauseReason(action); err != nil {
				return ops.Effect{}, err
			}
			return ops.PauseSchedule(ctx, st, name, length, action)
		})
	addPauseFlags(cmd, &length, &action)
	return cmd
}

func (a *app) resumeScheduleCommand() *cobra.Command {
	return a.scheduleAction(&cobra.Command{
		Use:     "resume NAME",
		Short:   "Resume a paused schedule",
		Example: "  bridge schedules resume stock.sync",
	}, ops.ResumeSchedule)
}

func (a *app) removeScheduleCommand() *cobra.Command {
	return a.scheduleAction(&cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a schedule that no running relay declares",
		Long: `Remove a schedule that no running relay declares.

For a schedule from waybill.EveryKey, this deletes the times of all its keys, and only your program
can set them again. Use --dry-run to see how many there are.`,
		Example: "  bridge schedules remove report.weekly",
	}, ops.RemoveSchedule)
}

// scheduleChange is a function of package ops, such as RunSchedule.
type scheduleChange func(ctx context.Context, st store.Store, name string, action ops.Action) (ops.Effect, error)

// scheduleAction completes a command whose reason is optional.
func (a *app) scheduleAction(cmd *cobra.Command, change scheduleChange) *cobra.Command {
	action := ops.Action{By: operator()}
	cmd.Flags().StringVar(&action.Reason, "reason", "", reasonUsage)
	return a.withScheduleChange(cmd, &action, change)
}

func (a *app) withScheduleChange(cmd *cobra.Command, action *ops.Action, change scheduleChange) *cobra.Command {
	addEffectFlags(cmd, action)
	cmd.Args = oneSchedule
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.withStore(cmd, func(st store.Store) error {
			effect, err := change(cmd.Context(), st, args[0], *action)
			if err != nil {
				return err
			}
			return a.printEffect(cmd, effect)
		})
	}
	return cmd
}

func oneSchedule(_ *cobra.Command, args []string) error {
	if len(args) != 1 {
		return usagef("name one schedule, as `bridge schedules` lists it")
	}
	return nil
}

func (a *app) printSchedules(out io.Writer, schedules []ops.Schedule) {
	if len(schedules) == 0 {
		fmt.Fprintln(out, "there are no schedules")
		return
	}
	table := newTable(4, "SCHEDULE", "WHEN", "LAST (UTC)", "NEXT (UTC)", "RELAYS", "")
	table.lastLeft = true
	for _, s := range schedules {
		when := s.Spec
		if s.Keys != nil {
			when = phrase.ScheduleKeys(s.Keys.Count)
		}
		table.add(s.Name, when, scheduleTime(s.Last), scheduleTime(s.Next), s.Relays, scheduleNote(s))
	}
	table.print(out)
	for _, s := range schedules {
		if s.Pause != nil {
			fmt.Fprintln(out)
			a.printPause(out, s.Pause.Text, s.Pause.Fix)
		}
	}
}

func scheduleTime(at time.Time) string {
	if at.IsZero() {
		return "-"
	}
	return at.UTC().Format(time.DateTime)
}

func overdueBy(seconds float64) string {
	return "OVERDUE by " + phrase.Span(time.Duration(seconds*float64(time.Second)))
}

// scheduleNote says what is special about a schedule.
func scheduleNote(s ops.Schedule) string {
	var notes []string
	overdue := overdueBy(s.Overdue)
	switch {
	case s.State == "paused":
		notes = append(notes, "PAUSED")
	case s.Overdue > 0 && s.Relays == 0:
		notes = append(notes, overdue+": no running relay declares it")
	case s.Overdue > 0:
		notes = append(notes, overdue)
	case s.Keys != nil && s.Relays == 0:
		notes = append(notes, "no running relay declares it")
	case s.Keys == nil && s.Next.IsZero() && s.Error == "":
		notes = append(notes, "no relay has started it")
	}
	if s.Keys != nil {
		notes = append(notes, keyNotes(*s.Keys)...)
	}
	if s.Error != "" {
		notes = append(notes, "FAILS: "+phrase.Brief(s.Error))
	}
	if s.OtherSpec != "" {
		notes = append(notes, "DIFFERS: some relays have "+s.OtherSpec)
	}
	if s.Run != nil {
		notes = append(notes, runNote(*s.Run))
	}
	return strings.Join(notes, "; ")
}

func runNote(run ops.ScheduleRun) string {
	request := fmt.Sprintf("the run that %s requested at %s", phrase.Brief(run.By), run.At.UTC().Format(time.DateTime))
	switch {
	case run.DoneAt.IsZero():
		return request + " waits"
	case run.Omitted != "":
		return request + " fired nothing, because " + run.Omitted
	}
	return request + " has fired"
}
