package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// keyNotes says what is special about the keys of a schedule.
func keyNotes(keys ops.ScheduleKeys) (notes []string) {
	if keys.Overdue > 0 {
		notes = append(notes, phrase.ScheduleKeys(keys.Overdue)+" waiting")
	}
	if keys.Failing > 0 {
		notes = append(notes, fmt.Sprintf("FAILS for %s, starting with %s: %s",
			phrase.ScheduleKeys(keys.Failing), ops.Brief(keys.FailingKey), ops.Brief(keys.Error)))
	}
	return notes
}

func showScheduleKey(cmd *cobra.Command, st store.Store, key string) error {
	found, err := ops.FindScheduleKey(cmd.Context(), st, key)
	if err != nil {
		return err
	}
	return printAs(cmd, found, func(out io.Writer) {
		if len(found) == 0 {
			fmt.Fprintln(out, "no schedule has this key")
			return
		}
		table := newTable(4, "SCHEDULE", "WHEN", "LAST (UTC)", "NEXT (UTC)", "")
		table.lastLeft = true
		for _, k := range found {
			var notes []string
			if k.Paused {
				notes = append(notes, "PAUSED")
			}
			if k.Overdue > 0 {
				notes = append(notes, overdueBy(k.Overdue))
			}
			table.add(k.Schedule, k.Spec, scheduleTime(k.Last), scheduleTime(k.Next), strings.Join(notes, "; "))
		}
		table.print(out)
		for _, k := range found {
			if k.Error != "" { // the table would cut it
				fmt.Fprintf(out, "\n%s FAILS: %s\n", printable(k.Schedule), printable(k.Error))
			}
		}
	})
}
