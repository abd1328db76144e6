package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/console"
)

func (a *app) dismissCommand() *cobra.Command {
	c := action{done: "dismissed"}
	asked := command.Action{Verb: command.ToDismiss}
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
			if asked.Kind = args[0]; asked.Kind != "unmatched" && (asked.EventName != "" || asked.Always) {
				return usagef("--event-name and --always are only for unmatched: remove them")
			}
			return a.withChange(cmd, nil, asked, func(change *console.Change) error {
				c.question = func(events string) string {
					if asked.Kind == "came_back" {
						return "the gaps of " + events + " receivers will not be reported any more"
					}
					return events + " events" + ofReceiver(asked.Receiver) + " will not be reported any more"
				}
				c.change = applying(change, new(console.Result))
				_, err := c.run(cmd)
				return err
			})
		},
	}
	cmd.Flags().Func("receiver", "only events for this `receiver`", once(&asked.Receiver))
	cmd.Flags().Func("event-name", "only unmatched events with this `name` or pattern", once(&asked.EventName))
	addOptionFlags(cmd.Flags(), &asked)
	c.addQuestionFlags(cmd, "events")
	return cmd
}
