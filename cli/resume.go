package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) resumeCommand() *cobra.Command {
	var receiver string
	action := ops.Action{By: operator()}
	cmd := &cobra.Command{
		Use:     "resume LANE | resume --receiver KEY",
		Short:   "End the pause of a lane or a receiver",
		Example: "  bridge resume mail",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withTarget(cmd, args, receiver, func(st store.Store, lane string) error {
				ended, err := ops.Resume(cmd.Context(), st, lane, receiver, action)
				if err != nil {
					return err
				}
				state := "was not paused"
				if ended {
					state = "is resumed"
				}
				fmt.Fprintln(cmd.OutOrStdout(), targetText(lane, receiver), state)
				return a.printBackoffs(cmd, st, lane, receiver)
			})
		},
	}
	cmd.Flags().StringVar(&receiver, "receiver", "", "`key` of the receiver to resume, instead of a lane")
	cmd.Flags().StringVar(&action.Reason, "reason", "", "why you do it, for other operators: \"bridge show\" prints it")
	return cmd
}

// printBackoffs says what still waits after a pause has ended.
func (a *app) printBackoffs(cmd *cobra.Command, st store.Store, lane, receiver string) error {
	waiting, err := ops.Backoffs(cmd.Context(), st, lane, receiver)
	for _, backoff := range waiting {
		to := " to " + printable(backoff.Receiver)
		text := plural(int(backoff.Rows), "delivery"+to+" waits for its next attempt",
			"deliveries"+to+" wait for their next attempt")
		fmt.Fprintln(cmd.OutOrStdout(), text)
		a.printFix(cmd.OutOrStdout(), backoff.Fix)
	}
	return err
}
