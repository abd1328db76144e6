package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/parse"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

const filesStay = "files do not shrink, because the space is used again; VACUUM FULL (SQLite: VACUUM) shrinks them and locks tables"

func (a *app) pruneCommand() *cobra.Command {
	var p action
	var batchSize int
	olderThan, keep := "30d", store.DefaultKeep
	cmd := &cobra.Command{
		Use:   "prune",
		Short: "Delete old events with their deliveries",
		Long: `Delete events whose last delivery settled long ago, together with their deliveries.

Owed deliveries and their events always stay. Relays do the same every minute, unless that is turned off.
An event that is declared to be deleted at its own time goes then, whatever --older-than says.

The files of the database do not shrink, because the database uses the free space again.`,
		Example: `  bridge prune --dry-run
  bridge prune --older-than 7d`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			a.warnOfMinutes("--older-than", olderThan, keep)
			return a.withStore(cmd, func(st store.Store) error {
				var pruned store.Pruned
				p.done, p.counted = "pruned", 1000
				p.question = func(rows string) string {
					return fmt.Sprintf("%s events that settled more than %s ago, or are past their own time, will be deleted with their deliveries", rows, olderThan)
				}
				p.change = func(ctx context.Context, limit int, action ops.Action) (_ int, err error) {
					pruned, err = ops.PruneInBatches(ctx, st, keep, limit, batchSize, action)
					return int(pruned.Events), err
				}
				events, err := p.run(cmd)
				if err != nil {
					return err
				}
				if pruned.Payloads > 0 {
					fmt.Fprintf(cmd.OutOrStdout(), "payloads of other events: %d\n", pruned.Payloads)
				}
				if events > 0 && !p.DryRun {
					fmt.Fprintln(cmd.OutOrStdout(), filesStay)
				}
				return nil
			})
		},
	}
	cmd.Flags().Func("older-than", "delete what settled longer ago than this `time` (default 30d)", func(text string) (err error) {
		olderThan = text
		keep, err = parse.PositiveDuration(text)
		return err
	})
	addPruneBatchFlag(cmd.Flags(), "batch-size", &batchSize)
	p.addFlags(cmd, "events")
	return cmd
}
