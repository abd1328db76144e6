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

// shownRuns is how many runs are printed without --json.
const shownRuns = 50

func (a *app) runningCommand() *cobra.Command {
	return a.look(&cobra.Command{
		Use:   "running",
		Short: "Show what is occupying the workers' slots, longest runs first",
		Long: `Show what is occupying the workers' slots, longest runs first.

WAITING counts the deliveries that are due. Paused receivers are only listed if they are using a
slot. The last column tells you when deliveries are waiting for ordering or a limit rather than
for a free slot.`,
		Example: "  bridge running",
	}, func(cmd *cobra.Command, st store.Store) error {
		slots, err := ops.Running(cmd.Context(), st)
		if err != nil {
			return err
		}
		return printAs(cmd, slots, func(out io.Writer) { printSlots(out, slots) })
	})
}

func printSlots(out io.Writer, slots *ops.Slots) {
	if slots.Slots == 0 {
		fmt.Fprintln(out, "no worker is running")
	} else {
		fmt.Fprintf(out, "%s, %d busy\n", plural(slots.Slots, "slot", "slots"), slots.Busy)
	}
	receiver := receiverHeading(slots.Receivers, func(r ops.ReceiverSlots) string { return r.Receiver })
	if len(slots.Receivers) > 0 {
		fmt.Fprintln(out)
		table := newTable(1, receiver, "RUNNING", "LONGEST", "WAITING", "OLDEST", "")
		table.lastLeft = true
		for _, r := range slots.Receivers {
			note := r.Limited
			if r.Pause != nil {
				note = "paused by " + r.Pause.By + ": " + phrase.Brief(r.Pause.Reason)
				if r.Pause.Cause != "" {
					note = strings.ReplaceAll(r.Pause.Cause, "_", " ") + ": " + phrase.Brief(r.Pause.Reason)
				}
			}
			table.add(receiverCell(r.Receiver), r.Running, since(r.RunningSince, slots.At),
				fmt.Sprint(tildeIf(r.Estimated), r.Waiting), since(r.WaitingSince, slots.At), note)
		}
		table.print(out)
	}
	if len(slots.Runs) == 0 {
		return
	}
	fmt.Fprintln(out)
	table := newTable(5, "DELIVERY", receiver, "WORKER", "RUNNING", "LEASE")
	for _, run := range slots.Runs[:min(len(slots.Runs), shownRuns)] {
		worker := phrase.ProcessName(run.ClaimedBy)
		if run.Lost {
			worker += " (ended)"
		}
		lease := "expired"
		if left := run.LeaseEndsAt.Sub(slots.At); left > 0 {
			lease = phrase.Span(left) + " left"
		}
		table.add(run.ID, receiverText(run.Receiver, run.Target), worker, since(run.TakenAt, slots.At), lease)
	}
	table.print(out)
	if more := len(slots.Runs) - shownRuns; more > 0 {
		fmt.Fprintf(out, "and %d more: use --json\n", more)
	}
}
