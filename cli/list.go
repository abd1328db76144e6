package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) listCommand() *cobra.Command {
	filter := store.Filter{}
	cmd := a.look(&cobra.Command{
		Use:   "list",
		Short: "List deliveries, newest first",
		Example: `  bridge list --status failed --receiver crm.sync --since 06:33
  bridge list --event 4711
  bridge list --error 'connection refused' --json | jq '.[].event_id'`,
	}, func(cmd *cobra.Command, st store.Store) error {
		if filter.Limit < 1 || cmd.Flags().Changed("after") && filter.Before < 1 {
			return usagef("--limit and --after must be 1 or more")
		}
		page, next, err := ops.List(cmd.Context(), st, filter)
		if err != nil {
			return err
		}
		if next != 0 {
			defer fmt.Fprintf(cmd.ErrOrStderr(), "there are more: repeat the command with --after %d\n", next)
		}
		now, err := st.Now(cmd.Context())
		if err != nil {
			return err
		}
		return printAs(cmd, page, func(out io.Writer) { printDeliveries(out, page, now) })
	})
	flags := cmd.Flags()
	addFilterFlags(flags, &filter)
	flags.IntVar(&filter.Limit, "limit", 50, "print at most `N` deliveries")
	flags.Int64Var(&filter.Before, "after", 0, "go on after the delivery with this `id`, the last one of the page before")
	return cmd
}

func printDeliveries(out io.Writer, deliveries []store.Delivery, now time.Time) {
	if len(deliveries) == 0 {
		fmt.Fprintln(out, "no deliveries")
		return
	}
	table := newTable(7, "DELIVERY", "EVENT", "NAME", "RECEIVER", "ATTEMPTS", "STATUS (UTC)", "ERROR")
	for _, d := range deliveries {
		attempts := fmt.Sprintf("%d of %d", d.Attempts, d.MaxAttempts)
		table.add(d.ID, d.EventID, cmp.Or(d.Event, "(deleted)"), receiverText(d.Receiver, d.Target), attempts,
			statusText(d, now), ops.Brief(d.LastError))
	}
	table.print(out)
}

func receiverText(receiver, target string) string {
	return strings.TrimSpace(receiver + " " + ops.Brief(target))
}

// statusText is the status of a delivery with its time.
func statusText(d store.Delivery, now time.Time) string {
	switch d.Status {
	case waybill.Pending:
		if d.AvailableAt.After(now) {
			return "pending until " + ops.Clock(d.AvailableAt, now)
		}
		return "pending since " + ops.Clock(d.AvailableAt, now)
	case waybill.Queued:
		return "queued"
	case waybill.Running:
		return "running since " + ops.Clock(d.TakenAt, now)
	}
	return fmt.Sprintf("%s at %s", d.Status, ops.Clock(d.SettledAt, now))
}

func (a *app) errorsCommand() *cobra.Command {
	var since time.Time
	cmd := a.look(&cobra.Command{
		Use:   "errors",
		Short: "Show why attempts failed, most frequent cause first",
		Long: `Show why attempts failed, most frequent cause first.

Errors that differ only in numbers, ids, times and quoted values are one cause, with the
newest of them as the example. The command reads the newest 100,000 attempts at most.

ATTEMPTS counts failed attempts, and FAILED the deliveries that have no further attempt.`,
		Example: "  bridge errors --since 06:33",
	}, func(cmd *cobra.Command, st store.Store) error {
		now, err := st.Now(cmd.Context())
		if err != nil {
			return err
		}
		if since.IsZero() {
			since = now.Add(-time.Hour)
		}
		causes, err := ops.Errors(cmd.Context(), st, since)
		if err != nil {
			return err
		}
		return printAs(cmd, causes, func(out io.Writer) { printCauses(out, causes, since, now) })
	})
	cmd.Flags().Func("since", "only attempts that ended since this `time`, as in 90m, 2d or 06:33 (UTC) (default 1h)",
		sinceTime(&since))
	return cmd
}

func printCauses(out io.Writer, causes []ops.Cause, since, now time.Time) {
	if len(causes) == 0 {
		fmt.Fprintf(out, "no attempt has failed since %s UTC\n", ops.Clock(since, now))
		return
	}
	table := newTable(1, "RECEIVER", "ATTEMPTS", "FAILED", "FIRST (UTC)", "LAST (UTC)", "DELIVERY", "ERROR")
	table.lastLeft = true
	for _, cause := range causes {
		table.add(cause.Receiver, cause.Attempts, cause.Failed, ops.Clock(cause.First, now), ops.Clock(cause.Last, now),
			cause.Delivery, ops.Brief(cause.Error))
	}
	table.print(out)
}

// shownRuns is how many runs are printed without --json.
const shownRuns = 50

func (a *app) runningCommand() *cobra.Command {
	return a.look(&cobra.Command{
		Use:   "running",
		Short: "Show which receivers hold the workers' slots, longest runs first",
		Long: `Show which receivers hold the workers' slots, longest runs first.

WAITING counts the deliveries that are due. Paused receivers are left out unless they hold a
slot. The last column says if deliveries wait for order or limits, and not for a slot.`,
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
	if len(slots.Receivers) > 0 {
		fmt.Fprintln(out)
		table := newTable(1, "RECEIVER", "RUNNING", "LONGEST", "WAITING", "OLDEST", "")
		table.lastLeft = true
		for _, r := range slots.Receivers {
			note := r.Limited
			if r.Pause != nil {
				note = "paused by " + r.Pause.By + ": " + ops.Brief(r.Pause.Reason)
				if r.Pause.Cause != "" {
					note = strings.ReplaceAll(r.Pause.Cause, "_", " ") + ": " + ops.Brief(r.Pause.Reason)
				}
			}
			table.add(r.Receiver, r.Running, since(r.RunningSince, slots.At),
				r.Waiting, since(r.WaitingSince, slots.At), note)
		}
		table.print(out)
	}
	if len(slots.Runs) == 0 {
		return
	}
	fmt.Fprintln(out)
	table := newTable(5, "DELIVERY", "RECEIVER", "WORKER", "RUNNING", "LEASE")
	for _, run := range slots.Runs[:min(len(slots.Runs), shownRuns)] {
		worker := ops.ProcessName(run.ClaimedBy)
		if run.Lost {
			worker += " (ended)"
		}
		lease := "expired"
		if left := run.LeaseEndsAt.Sub(slots.At); left > 0 {
			lease = ops.Span(left) + " left"
		}
		table.add(run.ID, receiverText(run.Receiver, run.Target), worker, since(run.TakenAt, slots.At), lease)
	}
	table.print(out)
	if more := len(slots.Runs) - shownRuns; more > 0 {
		fmt.Fprintf(out, "and %d more: use --json\n", more)
	}
}
