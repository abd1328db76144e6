package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) dismissCommand() *cobra.Command {
	c := action{done: "dismissed"}
	var receiver string
	cmd := &cobra.Command{
		Use:   "dismiss missed | dismiss missed_pruned | dismiss unordered",
		Short: "End a problem about events that a receiver has missed",
		Long: `End a problem about events that a receiver has missed, or has got without their order.

The command creates no delivery. "bridge status" then reports only the events that are missed
later. To deliver missed events, use "bridge replay". To dismiss failed deliveries, use
"bridge cancel --status failed".`,
		Example: `  bridge dismiss missed --receiver audit.log --reason 'these were test orders'
  bridge dismiss unordered --dry-run`,
		ValidArgs: []string{"missed", "missed_pruned", "unordered"},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 || !slices.Contains(cmd.ValidArgs, args[0]) {
				return usagef("name the kind of the problem: %s", strings.Join(cmd.ValidArgs, ", "))
			}
			return a.withStore(cmd, func(st store.Store) error {
				c.question = func(events string) string {
					return events + " events" + ofReceiver(receiver) + " will not be reported any more"
				}
				c.change = func(ctx context.Context, _ int, action ops.Action) (int, error) {
					return ops.Dismiss(ctx, st, args[0], receiver, action)
				}
				_, err := c.run(cmd)
				return err
			})
		},
	}
	cmd.Flags().Func("receiver", "only the events of the receiver with this `name`", once(&receiver))
	c.addQuestionFlags(cmd, "events")
	return cmd
}
