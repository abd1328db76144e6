package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) removeCommand() *cobra.Command {
	c := action{done: "cancelled"}
	var receiver string
	cmd := &cobra.Command{
		Use:   "remove RECEIVER",
		Short: "Remove a receiver that you have deleted from your program",
		Long: `Stop keeping events for a receiver that you have deleted, and cancel its unfinished deliveries.
Until you do, it looks the same as a receiver whose worker is down, so it holds up batches and
keeps its events from being deleted. No running process may declare it.

You don't need this command if your program calls Remove, or its receivers file lists the name
under "removed". If the receiver comes back, "bridge status" offers to replay what it has missed.`,
		Example: `  bridge remove mail.welcome --dry-run
  bridge remove mail.welcome --reason 'the feature is gone'`,
		Annotations: map[string]string{notForTasks: "true"},
		RunE: func(cmd *cobra.Command, args []string) error {
			if receiverArgument(args, &receiver) != nil || receiver == "" {
				return usagef("name one receiver, as `bridge status` prints it")
			}
			return a.withStore(cmd, func(st store.Store) error {
				c.question = func(n string) string { return n + " deliveries" + ofReceiver(receiver) + " will be cancelled" }
				c.change = func(ctx context.Context, _ int, action ops.Action) (int, error) {
					return ops.Remove(ctx, st, receiver, action)
				}
				_, err := c.run(cmd)
				if err == nil && !c.DryRun {
					fmt.Fprintf(cmd.OutOrStdout(), "%s is removed\n", printable(receiver))
				}
				return err
			})
		},
	}
	cmd.Flags().Func("receiver", "receiver `name`, instead of the argument", once(&receiver))
	c.addQuestionFlags(cmd, "deliveries")
	return cmd
}
