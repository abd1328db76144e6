package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) unsubscribeCommand() *cobra.Command {
	c := action{done: "dropped"}
	var receiver string
	cmd := &cobra.Command{
		Use:   "unsubscribe RECEIVER",
		Short: "End a receiver's subscription to other services' events",
		Long: `End the subscription of a receiver that no longer has Subscribe. Until you do, that looks the same
as a rollback. If you have deleted the whole receiver, use "bridge remove" instead.

Events that are still waiting for the receiver's relay won't be delivered to it, and the command
prints how many there were. Other receivers still get them, and "bridge replay" can deliver them
until they are pruned. Deliveries that the relay has already created aren't affected.

Remember to remove the receiver, or its Subscribe option, from your program. Otherwise its relay
will subscribe again the next time it starts.`,
		Example: `  bridge unsubscribe billing.invoice --dry-run
  bridge unsubscribe billing.invoice --reason 'the service is removed'`,
		Annotations: map[string]string{notForTasks: "true"},
		RunE: func(cmd *cobra.Command, args []string) error {
			if receiverArgument(args, &receiver) != nil || receiver == "" {
				return usagef("name one receiver, as `bridge subscriptions` prints it")
			}
			return a.withStore(cmd, func(st store.Store) error { return unsubscribe(cmd, st, receiver, &c) })
		},
	}
	cmd.Flags().Func("receiver", "receiver `name`, instead of the argument", once(&receiver))
	c.addQuestionFlags(cmd, "events")
	return cmd
}

func unsubscribe(cmd *cobra.Command, st store.Store, receiver string, c *action) error {
	c.question = func(events string) string { return events + " events will not be delivered to " + printable(receiver) }
	c.change = func(ctx context.Context, _ int, action ops.Action) (int, error) {
		dropped, err := ops.Unsubscribe(ctx, st, receiver, action)
		return int(dropped), err
	}
	if _, err := c.run(cmd); err != nil || c.DryRun {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "events are no longer kept for %s, unless a relay that declares it with Subscribe starts again\n", printable(receiver))
	return nil
}
