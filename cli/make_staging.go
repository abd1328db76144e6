package cli

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/status/console/staging"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) makeStagingCommand() *cobra.Command {
	c := action{Action: ops.Action{By: operator()}}
	cmd := &cobra.Command{
		Use:   "make-staging DATABASE",
		Short: "Make a copy of a database safe to test with",
		Long: `Prepare a copy of your database for staging or tests, before you start any programs on it.
Never run this on production, and that includes a backup that you have restored to replace it.

The command cancels all unfinished and failed deliveries and all open batches, deletes incoming
rows, forgets which events are waiting for a first receiver, and pauses all schedules. It also
gives the copy a new id, so that the copy refuses commands that were printed for the original.

DATABASE is the name of the copy's database, or of its SQLite file. You also have to pass --store,
because the environment may name production. The command refuses a store that has running relays,
workers or inboxes.`,
		Example: `  bridge make-staging shop_staging --store "$STAGING_DATABASE_URL" --dry-run
  bridge make-staging shop_staging --store "$STAGING_DATABASE_URL"`,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) != 1:
				return usagef("name the copy's database, or its SQLite file")
			case !cmd.Flags().Changed("store"):
				return usagef("pass the copy's URL as --store, because the environment may name production")
			case !c.DryRun && !c.yes && !onTerminal(cmd):
				return usagef("this cancels all the work in the store: check it with --dry-run, and then add --yes")
			}
			return a.withStore(cmd, func(st store.Store) error { return makeStaging(cmd, st, args[0], c) })
		},
	}
	cmd.Flags().BoolVar(&c.DryRun, "dry-run", false, "list the work that would be stopped, without changing anything")
	cmd.Flags().BoolVar(&c.yes, "yes", false, "don't ask for confirmation")
	cmd.Flags().StringVar(&c.Reason, "reason", "", reasonUsage)
	return cmd
}

func makeStaging(cmd *cobra.Command, st store.Store, database string, c action) error {
	work, err := staging.Preview(cmd.Context(), st, database)
	if err != nil {
		return err
	}
	out, where := cmd.OutOrStdout(), printable(whereIs(st))
	fmt.Fprintf(out, "work to stop in %s:\n", where)
	for _, left := range work {
		fmt.Fprintln(out, " ", printable(left.Text))
	}
	if len(work) == 0 {
		fmt.Fprintln(out, "  none")
	}
	if c.DryRun {
		fmt.Fprintln(out, "this work would be cancelled, the schedules would be paused, and the store would get a new id")
		return nil
	}
	if !c.yes {
		if err := confirm(cmd, "If this is production, you will lose that work"); err != nil {
			return err
		}
	}
	c.Reason = cmp.Or(c.Reason, "this is a staging copy")
	if err := staging.Make(cmd.Context(), st, database, c.Action); err != nil {
		return err
	}
	fmt.Fprintln(out, "this work is cancelled, the schedules are paused, and the store has a new id")
	return nil
}
