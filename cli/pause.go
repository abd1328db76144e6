package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) pauseCommand() *cobra.Command {
	request := store.PauseRequest{By: operator()}
	cmd := &cobra.Command{
		Use:   "pause LANE | pause --receiver KEY",
		Short: "Stop a lane or one receiver for a while",
		Long: `Stop a lane or one receiver: relays claim none of its deliveries, and workers begin none.

Running receivers finish. The pause ends after --for, or with "bridge resume". A new pause
replaces an earlier one.`,
		Example: `  bridge pause mail --for 10m --reason 'provider is in maintenance'
  bridge pause --receiver crm.sync --reason 'wrong token, see ticket 4711'`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("for") && request.For <= 0 {
				return usagef("--for %s: use a time above 0", request.For)
			}
			return a.withTarget(cmd, args, request.Receiver, func(st store.Store, lane string) error {
				request.Lane = lane
				now, err := st.Now(cmd.Context())
				if err != nil {
					return err
				}
				pause, err := ops.Pause(cmd.Context(), st, request)
				if err == nil {
					fmt.Fprintln(cmd.OutOrStdout(), pauseText(pause, now))
				}
				return err
			})
		},
	}
	cmd.Flags().DurationVar(&request.For, "for", 0, "length of the pause (default until it is resumed)")
	cmd.Flags().StringVar(&request.Reason, "reason", "", "reason of the pause, which the status command shows; required")
	cmd.Flags().StringVar(&request.Receiver, "receiver", "", "`key` of the receiver to pause, instead of a lane")
	return cmd
}

// withTarget opens the store for a command on a lane or on a receiver.
func (a *app) withTarget(
	cmd *cobra.Command, args []string, receiver string, f func(st store.Store, lane string) error,
) error {
	if len(args) == 0 && receiver == "" {
		return usagef("name a lane, or a receiver with --receiver")
	}
	return a.withStore(cmd, func(st store.Store) error { return f(st, strings.Join(args, "")) })
}

func targetText(lane, receiver string) string {
	if receiver != "" {
		return "receiver " + printable(receiver)
	}
	return "lane " + printable(lane)
}

func pauseText(pause store.Pause, now time.Time) string {
	end := "until it is resumed"
	if !pause.Until.IsZero() {
		end = fmt.Sprintf("until %s UTC (%s left)", ops.Clock(pause.Until, now), ops.Span(pause.Left))
	}
	paused, why := " is paused ", fmt.Sprintf("since %s UTC by %s", ops.Clock(pause.Since, now), printable(pause.By))
	switch pause.Cause {
	case store.Throttled:
		paused, why = " is paused automatically ", "because its destination asked to wait"
	case store.SlotsHeld:
		paused, why = " is paused automatically ", "because it held the slots of others"
	}
	return targetText(pause.Lane, pause.Receiver) + paused + end + ", " + why + ": " + printable(pause.Reason)
}
