package cli

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/connect/launch"
	"github.com/waybill-go/waybill/internal/feature/owners"
)

// stockLanes is how many relays the pool is sized for with --all-lanes, because it is opened before the lanes are known.
const stockLanes = 4

// stockRelay is the command relay in a program that doesn't declare any receivers.
func (a *app) stockRelay(cmd *cobra.Command, f *relayFlags) error {
	const needsCode = ": run this command with the receivers file, or with your own program that calls cli.Main"
	switch {
	case a.registry.Service() == "":
		return usagef("no receivers are declared: set --service to relay those that its workers have recorded, " +
			"or set --receivers or WAYBILL_RECEIVERS to a file")
	case len(owners.ScheduleNames(a.registry)) > 0:
		return errNoReceivers
	case f.once || f.passes > 0:
		return usagef("--once and --passes need the receivers' code, because workers only help a relay that keeps running" + needsCode)
	case a.queues.isLocal(a.backend):
		return usagef("local: needs the receivers' code, because it runs them in the relay" + needsCode)
	case a.keep != 0:
		return usagef("a relay without the receivers' code follows the time that its service has recorded: " +
			"remove --keep or WAYBILL_KEEP, and set Keep in the workers, or use `bridge retention`")
	}
	f.stock, f.relays = &launch.Stock{}, make([]string, stockLanes)
	if !f.allLanes {
		f.relays = slices.Compact(slices.Sorted(slices.Values(f.lanes)))
		f.stock.Lanes = f.relays
	}
	return a.deliver(cmd, &f.process, func(ctx context.Context) error { return f.stock.Run(ctx, f.plan(), f.settings()) })
}
