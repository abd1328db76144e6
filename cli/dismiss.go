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
	var receiver, event string
	var always bool
	cmd := &cobra.Command{
		Use:   "dismiss unmatched | dismiss removed | dismiss came_back",
		Short: "Dismiss a problem about events that a receiver didn't get",
		Long: `Tell "bridge status" to stop reporting events that matched no receiver, deliveries that were
cancelled when their receiver was removed, or the gap of a receiver that has come back.

Dismissing doesn't deliver anything, and events that are missed later will be reported again.
To deliver the events, use the command that the status prints. To dismiss failed deliveries, use
"bridge cancel --status failed --all".`,
		Example: `  bridge dismiss removed --receiver mail.welcome --reason 'nobody needs these'
  bridge dismiss unmatched --dry-run
  bridge dismiss unmatched --event-name 'audit.*' --always`,
		ValidArgs:   []string{"unmatched", "removed", "came_back"},
		Annotations: map[string]string{notForTasks: "true"},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 || !slices.Contains(cmd.ValidArgs, args[0]) {
				return usagef("name the kind of problem: %s", strings.Join(cmd.ValidArgs, ", "))
			}
			if args[0] != "unmatched" && (event != "" || always) {
				return usagef("--event-name and --always are only for unmatched: remove them")
			}
			return a.withStore(cmd, func(st store.Store) error {
				c.question = func(events string) string {
					if args[0] == "came_back" {
						return "the gaps of " + events + " receivers will not be reported any more"
					}
					return events + " events" + ofReceiver(receiver) + " will not be reported any more"
				}
				c.change = func(ctx context.Context, _ int, action ops.Action) (int, error) {
					if (event != "" || always) && receiver == "" {
						return ops.DismissUnmatched(ctx, st, event, always, action)
					}
					return ops.Dismiss(ctx, st, args[0], receiver, action)
				}
				_, err := c.run(cmd)
				return err
			})
		},
	}
	cmd.Flags().Func("receiver", "only events for this `receiver`", once(&receiver))
	cmd.Flags().Func("event-name", "only unmatched events with this `name` or pattern", once(&event))
	cmd.Flags().BoolVar(&always, "always", false, "also ignore future events with that name")
	c.addQuestionFlags(cmd, "events")
	return cmd
}
