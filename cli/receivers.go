package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) receiversCommand() *cobra.Command {
	var lastSuccess bool
	var quietFor time.Duration
	cmd := withJSON(&cobra.Command{
		Use:   "receivers",
		Short: "List the receivers and their retry settings",
		Long: `List the declared receivers and their retry settings.

ATTEMPTS shows how many attempts a delivery gets, and the time from the first to the last one.
Random jitter can add up to a fifth to that time.

A second table shows the declared failure events, ordering and limits. To see the limits that are
in effect right now, use "bridge limit".

If you don't give a receivers file, the command lists the receivers of the running relays and
workers, with their lanes, and all subscribers.

--last-success and --quiet-for look up in the database when each receiver last succeeded.`,
		Example: "  bridge receivers --receivers receivers.yaml\n  bridge receivers --quiet-for 26h",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("quiet-for") && quietFor <= 0 {
				return usagef("--quiet-for %s: use a time above 0", quietFor)
			}
			if lastSuccess || quietFor > 0 {
				return a.withStore(cmd, func(st store.Store) error { return printSuccesses(cmd, st, quietFor) })
			}
			if err := a.declare(nil); err != nil {
				return err
			}
			if declarations := ops.Declarations(a.registry); len(declarations) > 0 {
				return printAs(cmd, declarations, func(out io.Writer) { printDeclarations(out, declarations) })
			}
			return a.withStore(cmd, func(st store.Store) error {
				reported, err := ops.Reported(cmd.Context(), st)
				if err == nil && len(reported) == 0 {
					err = errors.New("no running relay or worker declares a receiver: " +
						"start one, or set --receivers to a file")
				}
				if err != nil {
					return err
				}
				return printAs(cmd, reported, func(out io.Writer) { printReported(out, reported) })
			})
		},
	})
	cmd.Flags().BoolVar(&lastSuccess, "last-success", false, "list when each receiver last succeeded")
	cmd.Flags().DurationVar(&quietFor, "quiet-for", 0, "only receivers that haven't succeeded within this `time`")
	return cmd
}

func declaredHeading(declarations []ops.Declaration) string {
	return receiverHeading(declarations, func(d ops.Declaration) string { return d.Receiver })
}

func printDeclarations(out io.Writer, declarations []ops.Declaration) {
	table := newTable(3, declaredHeading(declarations), "EVENT", "LANE", "LEASE", "TIMEOUT", "ATTEMPTS")
	table.lastLeft = true
	for _, d := range declarations {
		attempts := plural(d.MaxAttempts, "attempt", "attempts")
		if d.AttemptsSpan > 0 {
			attempts += " in " + daysAndHours(d.AttemptsSpan)
		}
		events := d.Event
		if d.Events != nil {
			events = strings.Join(*d.Events, ", ")
		}
		table.add(receiverCell(d.Receiver), events, d.Lane,
			planner.Span(d.Lease), planner.Span(d.Timeout), attempts)
	}
	table.print(out)
	printOptions(out, declarations)
}

func printReported(out io.Writer, reported []ops.Declaration) {
	table := newTable(2, declaredHeading(reported), "LANE")
	for _, d := range reported {
		table.add(receiverCell(d.Receiver), cmp.Or(d.Lane, "-"))
	}
	table.print(out)
	printOptions(out, reported)
}

// printOptions prints the order, the limits, the failure event and the subscription of the receivers that have any.
func printOptions(out io.Writer, declarations []ops.Declaration) {
	table := newTable(3, declaredHeading(declarations), "ON FAILURE", "FLOW")
	var keys []string
	for _, d := range declarations {
		if d.Flow != nil || d.OnFailure != "" {
			table.add(receiverCell(d.Receiver), cmp.Or(d.OnFailure, "-"), cmp.Or(d.Flow, &ops.Flow{}))
		}
		if d.Subscribe {
			keys = append(keys, d.Receiver)
		}
	}
	if len(table.rows) > 1 {
		fmt.Fprintln(out)
		table.omitUnused("-", "ON FAILURE")
		table.print(out)
	}
	if len(keys) > 0 {
		fmt.Fprintf(out, "\nsubscribers: %s\n", printable(strings.Join(keys, ", ")))
	}
}

// daysAndHours formats seconds like 1d15h. Below a day it keeps minutes and seconds.
func daysAndHours(seconds float64) string {
	const day = 24 * 60 * 60
	if seconds < day {
		return planner.Span(float64(int(seconds)))
	}
	hours := int(seconds) % day / int(time.Hour/time.Second)
	return fmt.Sprintf("%dd%dh", int(seconds)/day, hours)
}

// printSuccesses prints the last success of all receivers, or of the quiet ones.
func printSuccesses(cmd *cobra.Command, st store.Store, quietFor time.Duration) error {
	successes, err := ops.LastSuccesses(cmd.Context(), st, quietFor)
	if err != nil {
		return err
	}
	now, err := st.Now(cmd.Context())
	if err != nil {
		return err
	}
	return printAs(cmd, successes, func(out io.Writer) {
		if len(successes) == 0 && quietFor > 0 {
			fmt.Fprintln(out, "no receiver has been quiet for", phrase.Span(quietFor))
			return
		}
		receiver := receiverHeading(successes, func(s ops.Success) string { return s.Receiver })
		table := newTable(3, receiver, "LANE", "LAST SUCCESS (UTC)", "AGO")
		for _, success := range successes {
			at, ago := "never", "-"
			if last := success.Last; last != nil {
				at, ago = last.Format("2006-01-02 15:04"), phrase.Span(now.Sub(*last))
			}
			table.add(receiverCell(success.Receiver), cmp.Or(success.Lane, "-"), at, ago)
		}
		table.print(out)
	})
}
