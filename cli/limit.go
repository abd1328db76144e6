package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) limitCommand() *cobra.Command {
	var request ops.LimitRequest
	action := ops.Action{By: operator()}
	cmd := withJSON(&cobra.Command{
		Use:   "limit [RECEIVER]",
		Short: "Show or change a receiver's rate and concurrency limits",
		Long: `Show or change a receiver's rate and concurrency limits. They apply across all processes.

Without any values, the command lists the limits that are in effect, the declared limits, and
operators' overrides. You can limit any receiver, even one that doesn't declare a flow.

A change takes effect within 2 seconds. It overrides the declared value until you use --reset,
even after a deployment. To remove a limit, set it to none. Values that you leave out stay as
they are, except that setting a rate resets the burst to its default.

By default, a limit applies to all of the receiver's deliveries together. With --per-key it
applies to each key separately, and --target overrides that for one key. --reset only removes
the overrides at the level that you select.

If several receivers share a rate, changing the rate or the burst of one changes them all, and a
new rate keeps a smaller burst.`,
		Example: `  bridge limit
  bridge limit crm.sync --rate 20/s --reason 'the CRM is overloaded'
  bridge limit crm.sync --per-key --rate 100/m --burst 10
  bridge limit crm.sync --target acme --concurrency 8
  bridge limit crm.sync --concurrency none
  bridge limit crm.sync --reset`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := receiverArgument(args, &request.Receiver); err != nil {
				return err
			}
			given := request.LimitValues != ops.LimitValues{}
			switch {
			case request.Receiver == "" && (given || request.Reset):
				return usagef("name a receiver")
			case request.PerKey && request.Target != "":
				return usagef("--per-key and --target exclude each other: remove one")
			case request.Reset && given:
				return usagef("--reset excludes --rate, --burst and --concurrency: remove one")
			}
			changes := given || request.Reset
			return a.withReceiver(cmd, &request.Receiver, func(st store.Store) error {
				if changes {
					if err := a.setLimit(cmd, st, request, action); err != nil {
						return err
					}
				}
				return a.printLimits(cmd, st, request.Receiver)
			})
		},
	})
	flags := cmd.Flags()
	flags.Func("receiver", "receiver `name`, instead of the argument", once(&request.Receiver))
	flags.Func("rate", "maximum `rate` of runs, such as 20/s or 100/m, or none for no limit",
		limitValue(&request.Rate, parse.Rate))
	flags.Func("burst", "let up to `N` runs start at once (default a tenth of a second's worth)",
		limitValue(&request.Burst, parse.Int))
	flags.Func("concurrency", "at most `N` deliveries queued or running, or none for no limit",
		limitValue(&request.Concurrency, parse.Int))
	flags.BoolVar(&request.PerKey, "per-key", false, "limit each key separately")
	flags.Func("target", "limit only this `key`", once(&request.Target))
	flags.BoolVar(&request.Reset, "reset", false, "restore the declared values")
	flags.StringVar(&action.Reason, "reason", "", reasonUsage)
	return cmd
}

func limitValue[T int | float64](into **T, read func(string) (T, error)) func(string) error {
	return func(text string) (err error) {
		*into, err = parse.Limit(text, read)
		return err
	}
}

func (a *app) setLimit(cmd *cobra.Command, st store.Store, request ops.LimitRequest, action ops.Action) error {
	change, err := ops.SetLimit(cmd.Context(), st, request, action)
	if err != nil {
		return err
	}
	for _, warning := range change.Warnings {
		a.log.Warn("the limit may have no effect", "reason", warning)
	}
	if !wantsJSON(cmd) {
		fmt.Fprintf(cmd.OutOrStdout(), "%s\n\n", printable(change.Text))
	}
	return nil
}

func (a *app) printLimits(cmd *cobra.Command, st store.Store, receiver string) error {
	limits, err := ops.Limits(cmd.Context(), st, receiver)
	if err != nil {
		return err
	}
	shared, err := console.SharedRates(cmd.Context(), st, receiver)
	if err != nil {
		return err
	}
	return printAs(cmd, limits, func(out io.Writer) {
		if len(limits) == 0 {
			fmt.Fprintln(out, "none of the receivers are ordered or limited")
			return
		}
		receiver := receiverHeading(limits, func(l ops.LimitState) string { return l.Receiver })
		table := newTable(5, receiver, "FOR", "IN FORCE", "DECLARED", "SET")
		for _, l := range limits {
			subject := l.Subject()
			set := "-"
			if l.Ordered {
				subject += ", in order"
			}
			if l.Set != nil {
				set = fmt.Sprintf("%s, by %s at %s UTC", l.Set, l.By, l.Since.UTC().Format(time.DateTime))
			}
			table.add(receiverCell(l.Receiver), subject, l.InForce, l.Declared, set)
		}
		table.print(out)
		for _, rate := range shared {
			fmt.Fprintln(out, printable(rate.String()))
		}
		for _, l := range limits {
			if l.Pause != nil {
				a.printPause(out, l.Pause.Text, l.Pause.Fix)
			}
			if l.Warning != "" {
				fmt.Fprintln(out, "warning:", printable(l.Warning))
			}
		}
	})
}
