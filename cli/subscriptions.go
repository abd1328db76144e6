package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) subscriptionsCommand() *cobra.Command {
	return a.look(&cobra.Command{
		Use:   "subscriptions",
		Short: "List the receivers that get other programs' events",
		Long: `List the subscribers: receivers that also get events from programs that don't declare them.

SERVED is when a relay that declares the receiver was last running, to the hour. UNPLANNED is
the number of events that this relay hasn't created deliveries for yet. Those events are kept
until it has.`,
		Example: "  bridge subscriptions",
	}, func(cmd *cobra.Command, st store.Store) error {
		all, err := ops.Subscriptions(cmd.Context(), st)
		if err != nil {
			return err
		}
		now, err := st.Now(cmd.Context())
		if err != nil {
			return err
		}
		return printAs(cmd, all, func(out io.Writer) { printSubscriptions(out, all, now) })
	})
}

func printSubscriptions(out io.Writer, all []ops.Subscription, now time.Time) {
	if len(all) == 0 {
		fmt.Fprintln(out, "there are no subscriptions")
		return
	}
	table := newTable(4, "RECEIVER", "EVENTS", "SINCE (UTC)", "SERVED", "UNPLANNED", "OLDEST", "ERROR")
	table.lastLeft = true
	for _, s := range all {
		served := "now"
		if !s.Served && s.Service != "" {
			served = "no"
		} else if !s.Served {
			served = phrase.Clock(s.ServedAt, now)
		}
		table.add(s.Receiver, strings.Join(s.Events, ", "), phrase.Clock(s.Since, now), served,
			s.Unplanned, since(s.UnplannedSince, now), phrase.Brief(s.Error))
	}
	table.print(out)
}
