package cli

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) incomingCommand() *cobra.Command {
	var filter ops.IncomingFilter
	var payload bool
	cmd := withJSON(&cobra.Command{
		Use:   "incoming [ID…]",
		Short: "List, retry or delete the rows inserted with SQL",
		Long: `List the rows that programs have inserted with SQL, oldest first.

Relays delete each row as they fire its event, so this list is usually empty. If a row can't be
fired, it stays here with its error, and relays retry it every minute once its due_at has passed.`,
		Example: `  bridge incoming --failed
  bridge incoming 17 --show-payload`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if filter.IDs, err = parseRowIDs(args); err != nil {
				return err
			}
			if filter.Limit < 1 || (cmd.Flags().Changed("after") && filter.After < 1) {
				return usagef("--limit and --after must be 1 or more")
			}
			return a.withStore(cmd, func(st store.Store) error { return listIncoming(cmd, st, filter, payload) })
		},
	})
	flags := cmd.Flags()
	flags.BoolVar(&filter.Failed, "failed", false, "only rows that can't be fired")
	flags.IntVar(&filter.Limit, "limit", 50, "print at most `N` rows")
	flags.Int64Var(&filter.After, "after", 0, "continue the list after the row with this `id`")
	flags.BoolVar(&payload, "show-payload", false, "also print the first 2,000 bytes of each payload")
	cmd.AddCommand(a.retryIncomingCommand(), a.deleteIncomingCommand())
	return cmd
}

func parseRowIDs(args []string) (ids []int64, err error) {
	for _, arg := range args {
		id, err := parse.ID(arg)
		if err != nil || id < 1 {
			return nil, usagef("%q is not an id: use a number, as `bridge incoming` prints it", arg)
		}
		ids = append(ids, id)
	}
	return ids, nil
}

func listIncoming(cmd *cobra.Command, st store.Store, filter ops.IncomingFilter, payload bool) error {
	page, next, err := ops.ListIncoming(cmd.Context(), st, filter, payload)
	if err != nil {
		return err
	}
	if next != 0 {
		defer fmt.Fprintf(cmd.ErrOrStderr(), "there are more: repeat the command with --after %d\n", next)
	}
	now, err := st.Now(cmd.Context())
	if err != nil {
		return err
	}
	return printAs(cmd, page, func(out io.Writer) { printIncoming(out, page, now) })
}

func printIncoming(out io.Writer, rows []ops.IncomingRow, now time.Time) {
	if len(rows) == 0 {
		fmt.Fprintln(out, "no incoming rows are waiting; `bridge status` reports any that didn't match a receiver")
		return
	}
	table := newTable(6, "ROW", "NAME", "INSERTED (UTC)", "DUE", "NEXT TRY", "ERROR")
	for _, row := range rows {
		due, next := "-", "now"
		if !row.DueAt.IsZero() {
			due = phrase.Clock(row.DueAt, now)
		}
		if row.RetryAt.Year() == 9999 { // its due time can't be read
			next = "never"
		} else if row.RetryAt.After(now) {
			next = phrase.Clock(row.RetryAt, now)
		}
		table.add(row.ID, phrase.Brief(row.Name), phrase.Clock(row.InsertedAt, now), due, next, phrase.Brief(row.Error))
	}
	table.print(out)
	for _, row := range rows {
		if row.Payload != "" {
			fmt.Fprintf(out, "\npayload of row %d: %s\n", row.ID, printable(row.Payload))
		}
	}
}

func (a *app) retryIncomingCommand() *cobra.Command {
	c := action{done: "retried", question: func(rows string) string { return rows + " incoming rows will be tried now" }}
	cmd := &cobra.Command{
		Use:   "retry [ID…]",
		Short: "Retry failed incoming rows now",
		Long: `Retry failed incoming rows now. If you don't give any ids, all of them are retried.

Relays also retry these rows every minute, once their due_at has passed. A row that fails again
stays in the list with its error.`,
		Example: "  bridge incoming retry\n  bridge incoming retry 17 18",
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.changeIncoming(cmd, args, &c, ops.IncomingFilter{}, ops.RetryIncoming)
		},
	}
	c.addFlags(cmd, "rows")
	return cmd
}

func (a *app) deleteIncomingCommand() *cobra.Command {
	c := action{done: "deleted", question: func(rows string) string {
		return rows + " incoming rows will be deleted, and their events will be lost"
	}}
	var filter ops.IncomingFilter
	cmd := &cobra.Command{
		Use:   "delete ID… | delete --failed",
		Short: "Delete incoming rows without firing them",
		Long: `Delete incoming rows, so that they are never fired. You can't undo this.

Rows that a relay is firing at that moment are skipped.`,
		Example: `  bridge incoming delete 17 --reason 'inserted again with a correct payload'
  bridge incoming delete --failed --dry-run`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && !filter.Failed {
				return usagef("name rows, or use --failed")
			}
			return a.changeIncoming(cmd, args, &c, filter, ops.DeleteIncoming)
		},
	}
	cmd.Flags().BoolVar(&filter.Failed, "failed", false, "delete all rows that can't be fired")
	c.addFlags(cmd, "rows")
	return cmd
}

// incomingChange is ops.RetryIncoming or ops.DeleteIncoming.
type incomingChange func(context.Context, store.Store, ops.IncomingFilter, ops.Action) (int, error)

func (a *app) changeIncoming(
	cmd *cobra.Command, args []string, c *action, filter ops.IncomingFilter, change incomingChange,
) (err error) {
	if filter.IDs, err = parseRowIDs(args); err != nil {
		return err
	}
	return a.withStore(cmd, func(st store.Store) error {
		c.change = func(ctx context.Context, limit int, action ops.Action) (int, error) {
			filter.Limit = limit
			return change(ctx, st, filter, action)
		}
		_, err := c.run(cmd)
		return err
	})
}
