package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) batchesCommand() *cobra.Command {
	var filter ops.BatchFilter
	cmd := withJSON(&cobra.Command{
		Use:   "batches [ID]",
		Short: "Show the progress of batches, or cancel one",
		Long: `Show the progress of batches, newest first, and what each open one waits for.

MEMBERS counts events, and the columns after it count their deliveries. When none is owed, a
relay fires the event THEN. "bridge fire --then" starts a batch.`,
		Example: "  bridge batches\n  bridge batches --open\n  bridge batches 7 --json | jq '.[0].owed'",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) > 0 {
				if filter.ID, err = parseID(args[0]); err != nil {
					return err
				}
			}
			return a.withStore(cmd, func(st store.Store) error { return a.listBatches(cmd, st, filter) })
		},
	})
	flags := cmd.Flags()
	flags.BoolVar(&filter.Open, "open", false, "only batches that have not ended, oldest first")
	flags.IntVar(&filter.Limit, "limit", 20, "show at most `N` batches")
	flags.Int64Var(&filter.After, "after", 0, "continue the list after the batch with this `id`")
	cmd.AddCommand(a.cancelBatchCommand())
	return cmd
}

func (a *app) listBatches(cmd *cobra.Command, st store.Store, filter ops.BatchFilter) error {
	page, next, err := ops.Batches(cmd.Context(), st, filter)
	if err != nil {
		return err
	}
	now, err := st.Now(cmd.Context())
	if err != nil {
		return err
	}
	if err := printAs(cmd, page, func(out io.Writer) { a.printBatches(out, page, filter, now) }); err != nil {
		return err
	}
	if next != 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "there are more: add --after %d\n", next)
	}
	return nil
}

func (a *app) printBatches(out io.Writer, page []ops.Batch, filter ops.BatchFilter, now time.Time) {
	switch {
	case len(page) == 0 && filter.Open:
		fmt.Fprintln(out, "no batch is open")
		return
	case len(page) == 0:
		fmt.Fprintln(out, "there are no batches")
		return
	}
	table := newTable(5, "BATCH", "NAME", "STATE", "THEN", "STARTED (UTC)", "MEMBERS", "OWED", "SUCCEEDED", "FAILED", "CANCELLED")
	for _, b := range page {
		table.add(b.ID, ops.Brief(b.Name), b.State, stored.ShownName(b.Then), ops.Clock(b.CreatedAt, now),
			b.Members, b.Owed, b.Succeeded, b.Failed, b.Cancelled)
	}
	table.print(out)
	for _, b := range page {
		if b.EndedAt.IsZero() || filter.ID != 0 {
			fmt.Fprintln(out)
			a.printPause(out, fmt.Sprintf("batch %d: %s", b.ID, b.Text), b.Fix)
		}
	}
}

func (a *app) cancelBatchCommand() *cobra.Command {
	action := ops.Action{By: operator()}
	cmd := &cobra.Command{
		Use:   "cancel ID",
		Short: "Cancel a batch and its deliveries",
		Long: `Cancel a batch as a whole: its owed deliveries are cancelled, and its event never follows.
This cannot be undone. Running deliveries continue, unless you add --running.

To let the event follow, cancel only deliveries instead, with "bridge cancel".`,
		Example:     "  bridge batches cancel 7 --reason 'the import had the wrong file'",
		Annotations: map[string]string{globalsInHelp: writerFlags},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return usagef("name one batch by its id, as `bridge batches` lists it")
			}
			id, err := parseID(args[0])
			if err != nil {
				return err
			}
			return a.withStore(cmd, func(st store.Store) error {
				effect, err := ops.CancelBatch(cmd.Context(), st, id, action)
				if err != nil {
					return err
				}
				return a.printEffect(cmd, effect)
			})
		},
	}
	addEffectFlags(cmd, &action)
	cmd.Flags().BoolVar(&action.Running, "running", false, "also interrupt running deliveries")
	cmd.Flags().StringVar(&action.Reason, "reason", "", "your reason, which \"bridge show\" prints for other operators")
	return cmd
}
