package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) cancelCommand() *cobra.Command {
	var c action
	var filter store.Filter
	all := false
	cmd := &cobra.Command{
		Use:   "cancel ID… | cancel --event ID | cancel --all | cancel --status failed",
		Short: "Cancel pending deliveries, or dismiss failed ones",
		Long: `Cancel pending deliveries: they are not sent. Queued and running ones go on.

A failed delivery is dismissed if you give its id, or with --status failed: "bridge status"
reports it no more, and its key goes on. IDs are those of "bridge retry".

"bridge retry --status cancelled" undoes it.`,
		Example: `  bridge cancel --event 4711
  bridge cancel --all --receiver crm.notify --reason 'the CRM was imported by hand'
  bridge cancel --status failed --receiver search.index`,
		RunE: func(cmd *cobra.Command, args []string) error {
			status := cmp.Or(filter.Status, waybill.Pending)
			if status != waybill.Pending && status != waybill.Failed {
				return usagef("--status %s: only pending and failed deliveries can be cancelled", filter.Status)
			}
			if !all && status == waybill.Pending && len(args) == 0 && filter.Events == nil && filter.Event == "" {
				return usagef("name deliveries, or use --event or --all; the other flags select some of these")
			}
			return a.withSelection(cmd, args, &filter, func(st store.Store) error {
				busy := 0
				c.done = "cancelled"
				c.Failed = filter.IDs != nil && filter.Status == ""
				if !c.Failed {
					filter.Status = status
				}
				c.question = func(rows string) string {
					if !c.Failed {
						rows += " " + cmp.Or(filter.State, string(status))
					}
					return rows + " deliveries" + ofReceiver(filter.Receiver) + " will not be sent"
				}
				c.change = func(ctx context.Context, limit int, action ops.Action) (cancelled int, err error) {
					filter.Limit = limit
					cancelled, busy, err = ops.Cancel(ctx, st, filter, action)
					return cancelled, err
				}
				cancelled, err := c.run(cmd)
				if err != nil {
					return err
				}
				if busy > 0 && c.DryRun {
					fmt.Fprintf(cmd.OutOrStdout(), "queued or running, and would not be cancelled: %d\n", busy)
				} else if busy > 0 {
					fmt.Fprintf(cmd.OutOrStdout(), "queued or running, and not cancelled: %d\n", busy)
				}
				return explainDeliveries(cmd, st, filter.IDs, cancelled)
			})
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&all, "all", false, "cancel all deliveries that the other flags select")
	addFilterFlags(flags, &filter)
	c.addFlags(cmd, "deliveries")
	return cmd
}
