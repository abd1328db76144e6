package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) schedulesCommand() *cobra.Command {
	return a.look(&cobra.Command{
		Use:   "schedules",
		Short: "List the schedules with their last and next times",
		Long: `List the schedules with their last and next times, in UTC.

The command reads them from the store, so it needs no file of receivers. RELAYS is the number
of running processes that fire a schedule. It does not count 'relay --once'.`,
		Example: "  bridge schedules\n  bridge schedules --json | jq -r '.[] | select(.overdue_seconds) | .name'",
	}, func(cmd *cobra.Command, st store.Store) error {
		schedules, err := ops.Schedules(cmd.Context(), st)
		if err != nil {
			return err
		}
		return printAs(cmd, schedules, func(out io.Writer) { printSchedules(out, schedules) })
	})
}

func printSchedules(out io.Writer, schedules []ops.Schedule) {
	if len(schedules) == 0 {
		fmt.Fprintln(out, "there are no schedules")
		return
	}
	clock := func(at time.Time) string {
		if at.IsZero() {
			return "-"
		}
		return at.UTC().Format(time.DateTime)
	}
	table := newTable(4, "SCHEDULE", "WHEN", "LAST (UTC)", "NEXT (UTC)", "RELAYS", "")
	table.lastLeft = true
	for _, s := range schedules {
		table.add(s.Name, s.Spec, clock(s.Last), clock(s.Next), s.Relays, scheduleNote(s))
	}
	table.print(out)
}

// scheduleNote says what is wrong with a schedule.
func scheduleNote(s ops.Schedule) string {
	var notes []string
	overdue := "OVERDUE by " + ops.Span(time.Duration(s.Overdue*float64(time.Second)))
	switch {
	case s.Overdue > 0 && s.Relays == 0:
		notes = append(notes, overdue+": no running relay declares it")
	case s.Overdue > 0:
		notes = append(notes, overdue)
	case s.Next.IsZero() && s.Error == "":
		notes = append(notes, "no relay has started it")
	}
	if s.Error != "" {
		notes = append(notes, "FAILS: "+ops.Brief(s.Error))
	}
	if s.OtherSpec != "" {
		notes = append(notes, "DIFFERS: some relays have "+s.OtherSpec)
	}
	return strings.Join(notes, "; ")
}
