package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/text/escape"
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
			phrase.ScheduleKeys(keys.Failing), phrase.Brief(keys.FailingKey), phrase.Brief(keys.Error)))
	}
	return notes
}

func (a *app) showScheduleKey(cmd *cobra.Command, st store.Store, key string) error {
	found, err := ops.FindScheduleKey(cmd.Context(), st, key)
	if err != nil {
		return err
	}
	return printAs(cmd, found, func(out io.Writer) {
		if len(found) == 0 {
			fmt.Fprintln(out, "no schedule has this key")
			return
		}
		printKeyTimes(out, found, "SCHEDULE", func(k ops.ScheduleKey) string { return k.Schedule })
	})
}

func (a *app) scheduleKeysCommand() *cobra.Command {
	var filter ops.ScheduleKeyFilter
	cmd := withJSON(&cobra.Command{
		Use:   "keys NAME",
		Short: "List the keys of a schedule",
		Long: `List the keys of a schedule from waybill.EveryKey, with their last and next times in UTC.

A key is failing if it has an error. It is overdue if it doesn't have one, and no relay has tried
it 30 seconds after its time.`,
		Example: "  bridge schedules keys report\n  bridge schedules keys report --only failing",
		Args:    oneSchedule,
		RunE: func(cmd *cobra.Command, args []string) error {
			filter.Schedule = args[0]
			return a.withStore(cmd, func(st store.Store) error { return listScheduleKeys(cmd, st, filter) })
		},
	})
	flags := cmd.Flags()
	flags.StringVar(&filter.Only, "only", "", "only the keys in this `state`: failing or overdue")
	flags.IntVar(&filter.Limit, "limit", 100, "show at most `N` keys")
	flags.StringVar(&filter.After, "after", "", "continue the list after this `key`")
	return cmd
}

func listScheduleKeys(cmd *cobra.Command, st store.Store, filter ops.ScheduleKeyFilter) error {
	page, next, err := ops.ListScheduleKeys(cmd.Context(), st, filter)
	if err != nil {
		return err
	}
	err = printAs(cmd, page, func(out io.Writer) {
		if len(page) > 0 {
			printKeyTimes(out, page, "KEY", func(k ops.ScheduleKey) string { return k.Key })
		} else if next == "" {
			fmt.Fprintln(out, "no keys were found")
		}
	})
	if next != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "the list continues: add --after", escape.Shell(next))
	}
	return err
}

// printKeyTimes prints a table whose first column has a heading and the result of name.
func printKeyTimes(out io.Writer, keys []ops.ScheduleKey, heading string, name func(ops.ScheduleKey) string) {
	table := newTable(4, heading, "WHEN", "LAST (UTC)", "NEXT (UTC)", "")
	table.lastLeft = true
	for _, k := range keys {
		var notes []string
		if k.Paused {
			notes = append(notes, "PAUSED")
		}
		if k.Error != "" {
			notes = append(notes, "FAILS")
		} else if k.Overdue > 0 {
			notes = append(notes, overdueBy(k.Overdue))
		}
		table.add(name(k), k.Spec, scheduleTime(k.Last), scheduleTime(k.Next), strings.Join(notes, "; "))
	}
	table.print(out)
	for _, k := range keys {
		if k.Error != "" { // the table would cut it
			fmt.Fprintf(out, "\n%s FAILS: %s\n", printable(name(k)), printable(k.Error))
		}
	}
}
