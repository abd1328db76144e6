package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) handOverCommand() *cobra.Command {
	c := action{done: "passed on"}
	var request ops.HandOverRequest
	cmd := &cobra.Command{
		Use:   "hand-over",
		Short: "Move a name to another service, or rename a service",
		Long: `A receiver, a schedule and a served Asynq queue belong to the first service that runs them.
If another service declares the same name, its own work for that name waits, and "bridge status"
reports name_taken. This command has three ways to resolve that:

With a name and --to, the name moves to that service, together with all its unfinished deliveries.
With a name, --from and --as, the waiting work of a service goes to the new name that you have
chosen for it. With only --from and --to, a service is renamed, and both names then mean the same
service. Do either before you deploy the new name, except for a queue, and again afterwards.

The command prints how many waiting events and tasks it has passed on. Running processes follow
within half a minute, and it is safe to repeat.`,
		Example: `  bridge hand-over --receiver mail.receipt --to mail
  bridge hand-over --queue default --from billing --as invoices
  bridge hand-over --from shop --to store`,
		Args:        cobra.NoArgs,
		Annotations: map[string]string{notForTasks: "true"}, // it has its own --queue
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withStore(cmd, func(st store.Store) error { return handOver(cmd, st, request, &c) })
		},
	}
	flags := cmd.Flags()
	flags.Func("receiver", "receiver `name`", once(&request.Receiver))
	flags.Func("queue", "`name` of a queue that an Asynq Outbox serves", once(&request.Queue))
	flags.Func("schedule", "schedule `name`", once(&request.Schedule))
	flags.Func("from", "the `service` that is being renamed, or whose work is waiting", once(&request.From))
	flags.Func("to", "the `service` that takes over", once(&request.To))
	flags.Func("as", "the new `name` of the receiver or queue", once(&request.As))
	flags.BoolVar(&request.Undo, "undo", false, "take back the renaming of a service")
	c.addQuestionFlags(cmd, "events")
	flags.Lookup("yes").Usage = "don't ask for confirmation"
	return cmd
}

func handOver(cmd *cobra.Command, st store.Store, r ops.HandOverRequest, c *action) error {
	name := printable(cmp.Or(r.Receiver, r.Queue, r.Schedule))
	var result string
	switch {
	case r.As != "":
		result = fmt.Sprintf("the waiting work of %s for %s goes to %s", printable(r.From), name, printable(r.As))
	case r.Receiver != "":
		result = fmt.Sprintf("%s and its unfinished work belong to the service %s, and it needs Subscribe for the events of any other",
			name, printable(r.To))
	case name != "":
		result = fmt.Sprintf("%s and its unfinished work belong to the service %s", name, printable(r.To))
	case r.Undo:
		result = fmt.Sprintf("%s and %s are separate services", printable(r.From), printable(r.To))
	default:
		result = fmt.Sprintf("%s and %s are one service, and run each other's work", printable(r.From), printable(r.To))
	}
	c.change = func(ctx context.Context, _ int, action ops.Action) (int, error) {
		return ops.HandOver(ctx, st, r, action)
	}
	if !c.DryRun && !c.yes && onTerminal(cmd) { // it also asks if nothing is waiting
		if _, err := c.change(cmd.Context(), 0, ops.Action{By: c.By, DryRun: true}); err != nil {
			return err
		}
		if err := confirm(cmd, "After this, "+result); err != nil {
			return err
		}
	}
	c.yes = true
	if _, err := c.run(cmd); err != nil || c.DryRun {
		return err
	}
	fmt.Fprintln(cmd.OutOrStdout(), "from now on, "+result)
	return nil
}
