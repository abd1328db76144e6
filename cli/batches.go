package cli

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) batchesCommand() *cobra.Command {
	var filter ops.BatchFilter
	cmd := withJSON(&cobra.Command{
		Use:   "batches [ID]",
		Short: "Show the progress of batches, or cancel one",
		Long: `Show the progress of batches, newest first, and what each open one is waiting for. With an
ID, also show that batch's nested batches and the failures that you can still retry.

MEMBERS counts events, and the columns after it count their deliveries. When they have all
finished, Waybill fires the completion event, and these totals stop changing.
"bridge fire --then" starts a batch. The commands errors, list, retry and cancel select its
deliveries with --batch.`,
		Example: "  bridge batches\n  bridge batches --open\n  bridge batches 7 --json | jq '.[0].owed'",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) > 0 {
				if filter.ID, err = parseID(args[0]); err != nil {
					return err
				}
				return a.withStore(cmd, func(st store.Store) error { return a.showBatch(cmd, st, filter.ID) })
			}
			if filter.Open && filter.Parent != 0 {
				return usagef("--open and --parent exclude each other: remove one")
			}
			return a.withStore(cmd, func(st store.Store) error { return a.listBatches(cmd, st, filter) })
		},
	})
	flags := cmd.Flags()
	flags.BoolVar(&filter.Open, "open", false, "only batches that are still open, oldest first")
	flags.Func("parent", "only batches that are nested in the batch with this `id`, oldest first", batchID(&filter.Parent))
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
	printBatchTable(out, page, now)
	for _, b := range page {
		if b.EndedAt.IsZero() {
			fmt.Fprintln(out)
			a.printPause(out, fmt.Sprintf("batch %d: %s", b.ID, b.Text), b.Fix)
		}
	}
}

func printBatchTable(out io.Writer, page []ops.Batch, now time.Time) {
	table := newTable(5, "BATCH", "NAME", "STATE", "COMPLETION EVENT", "STARTED (UTC)",
		"MEMBERS", "UNFINISHED", "SUCCEEDED", "FAILED", "CANCELLED")
	for _, b := range page {
		table.add(b.ID, phrase.Brief(b.Name), b.State, stored.ShownName(b.Then), phrase.Clock(b.CreatedAt, now),
			b.Members, b.Owed, b.Succeeded, b.Failed, b.Cancelled-b.CancelledNested)
	}
	table.print(out)
	for _, b := range page {
		if b.CancelledNested > 0 {
			fmt.Fprintf(out, "in batch %d, %s cancelled\n", b.ID, words.Count(b.CancelledNested, "nested batch was", "nested batches were"))
		}
	}
}

func (a *app) showBatch(cmd *cobra.Command, st store.Store, id int64) error {
	b, err := ops.InspectBatch(cmd.Context(), st, id)
	if err != nil {
		return err
	}
	now, err := st.Now(cmd.Context())
	if err != nil {
		return err
	}
	return printAs(cmd, []ops.BatchDetails{*b}, func(out io.Writer) { a.printBatch(out, b, now) })
}

func (a *app) printBatch(out io.Writer, b *ops.BatchDetails, now time.Time) {
	printBatchTable(out, []ops.Batch{b.Batch}, now)
	if b.Note != "" {
		fmt.Fprintln(out, b.Note)
	}
	fmt.Fprintln(out, "\nreceivers that count:", printable(cmp.Or(b.Receivers, "all")))
	if b.Parent != 0 {
		fmt.Fprintln(out, "nested in batch", b.Parent)
	}
	a.printPause(out, fmt.Sprintf("batch %d: %s", b.ID, b.Text), b.Fix)
	if b.StillFailed > 0 {
		fmt.Fprintf(out, "\n%s still failed\n", words.Count(b.StillFailed, "delivery is", "deliveries are"))
	}
	if b.RetryWarning != "" {
		fmt.Fprintln(out, printable(b.RetryWarning))
	}
	for _, nested := range b.NestedFailures {
		fmt.Fprintf(out, "nested batch %d still has %s\n", nested.Batch, words.Count(nested.Failed, "failed delivery", "failed deliveries"))
	}
	if b.StillFailed > 0 || len(b.NestedFailures) > 0 {
		fmt.Fprintln(out, "to retry them:", a.named(command.Retry(store.Filter{Batch: b.ID}).String()))
	} else if b.Failed > 0 && b.MembersUnknown {
		fmt.Fprintln(out, "\nits members are no longer known, so look for its failures among all failed deliveries")
	}
	if len(b.Nested) > 0 {
		fmt.Fprintln(out, "\nnested batches:")
		printBatchTable(out, b.Nested, now)
	}
	if b.MoreNested {
		fmt.Fprintln(out, "there are more:", a.named(command.Batches), "--parent", b.ID, "--after", b.Nested[len(b.Nested)-1].ID)
	}
}

// noteNestedFailures warns if --batch leaves out failed deliveries, so that nobody takes the whole tree for repaired.
func (a *app) noteNestedFailures(cmd *cobra.Command, st store.Store, filter store.Filter) error {
	if filter.Batch == 0 || cmp.Or(filter.Status, waybill.Failed) != waybill.Failed {
		return nil
	}
	failing, err := console.HasNestedFailures(cmd.Context(), st, filter.Batch)
	if failing {
		fmt.Fprintf(cmd.ErrOrStderr(), "nested batches have failed deliveries, which --batch %d leaves out: see `%s`\n",
			filter.Batch, a.named(command.ShowBatch(filter.Batch)))
	}
	return err
}

func (a *app) cancelBatchCommand() *cobra.Command {
	action := ops.Action{By: operator()}
	cmd := &cobra.Command{
		Use:   "cancel ID",
		Short: "Cancel a batch and its deliveries",
		Long: `Cancel a batch, its unfinished deliveries and the batches that are nested in it. Its
completion event will never fire, and you can't undo this. Running deliveries finish their
current attempt, unless you add --running.

If you still want the completion event, use "bridge cancel --batch ID" instead.`,
		Example: "  bridge batches cancel 7 --reason 'the import had the wrong file'",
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
	cmd.Flags().StringVar(&action.Reason, "reason", "", reasonUsage)
	return cmd
}
