package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) errorsCommand() *cobra.Command {
	var since, until time.Time
	var receiver string
	var batch int64
	cmd := a.look(&cobra.Command{
		Use:   "errors",
		Short: "Show why attempts failed, most frequent cause first",
		Long: `Show why attempts failed, most frequent cause first.

Errors that differ only in numbers, ids, times or quoted values are grouped as one cause, and
the newest of them is shown as the example. At most the newest 100,000 attempts are read.

What a URL or a command has answered isn't part of its error, which only has letters such as
"(answer kqzt)" to tell different answers apart. To read one, run
'bridge show DELIVERY --show-payload'.

ATTEMPTS counts the failed attempts, and the runs that found their destination unavailable.
FAILED counts the deliveries that have failed for good. For an Outbox, TYPE lists the types of
the tasks or messages that had the error.`,
		Example: "  bridge errors --since 06:33",
	}, func(cmd *cobra.Command, st store.Store) error {
		if batch != 0 && !cmp.Or(since, until).IsZero() {
			return usagef("--batch shows failures of any age: remove --since and --until")
		}
		now, err := st.Now(cmd.Context())
		if err != nil {
			return err
		}
		var causes []ops.Cause
		var none string
		if batch == 0 {
			since = cmp.Or(since, cmp.Or(until, now).Add(-time.Hour))
			none = fmt.Sprintf("no attempt has failed since %s UTC", phrase.Clock(since, now))
			if !until.IsZero() {
				none = fmt.Sprintf("none of the newest 100,000 attempts failed from %s to %s UTC", phrase.Clock(since, now), phrase.Clock(until, now))
			}
			causes, err = ops.ErrorsBetween(cmd.Context(), st, since, until)
		} else if err = a.noteNestedFailures(cmd, st, store.Filter{Batch: batch}); err == nil {
			none = fmt.Sprintf("no matching delivery of batch %d is still failed", batch)
			causes, err = ops.BatchErrors(cmd.Context(), st, batch)
		}
		if err != nil {
			return err
		}
		key, err := console.ReceiverKey(cmd.Context(), st, receiver)
		if err != nil {
			return err
		}
		if batch == 0 {
			note, earlier, err := console.BeyondErrors(cmd.Context(), st, key, since)
			if err != nil {
				return err
			} else if note != "" {
				defer fmt.Fprintf(cmd.ErrOrStderr(), "%s: to see it, use%s\n", note, command.SinceFlag(earlier))
			}
		}
		if receiver != "" {
			causes = slices.DeleteFunc(causes, func(cause ops.Cause) bool { return cause.Receiver != key })
			if len(causes) == 0 { // the name can be misspelled
				if _, _, err := ops.List(cmd.Context(), st, store.Filter{Receiver: key, Status: waybill.Failed}); err != nil {
					return err
				}
			}
		}
		return printAs(cmd, causes, func(out io.Writer) { printCauses(out, causes, none, now) })
	})
	cmd.Flags().Func("since", "only attempts that ended since this `time`, as in 90m, 2d or 06:33 (UTC) (default 1h)",
		sinceTime(&since))
	cmd.Flags().Func("until", "only attempts that ended by this `time`", untilTime(&until))
	cmd.Flags().Func("receiver", "only attempts of this `receiver`", once(&receiver))
	cmd.Flags().Func("batch", "group the failed deliveries of the batch with this `id` (the newest 10,000)", batchID(&batch))
	return cmd
}

// typesCell is one field, as in "email:send,image:resize,+4".
func typesCell(types *[]string) string {
	const shown = 3
	if types == nil {
		return "-"
	}
	if more := len(*types) - shown; more > 0 {
		return fmt.Sprintf("%s,+%d", phrase.Brief(strings.Join((*types)[:shown], ",")), more)
	}
	return phrase.Brief(strings.Join(*types, ","))
}

func printCauses(out io.Writer, causes []ops.Cause, none string, now time.Time) {
	if len(causes) == 0 {
		fmt.Fprintln(out, none)
		return
	}
	receiver := receiverHeading(causes, func(cause ops.Cause) string { return cause.Receiver })
	table := newTable(1, receiver, "ATTEMPTS", "FAILED", "FIRST (UTC)", "LAST (UTC)", "DELIVERY", "TYPE", "ERROR")
	table.lastLeft = true
	for _, cause := range causes {
		table.add(receiverCell(cause.Receiver), cause.Attempts, cause.Failed, phrase.Clock(cause.First, now),
			phrase.Clock(cause.Last, now), cause.Delivery, typesCell(cause.Types), phrase.Brief(cause.Error))
	}
	table.omitUnused("-", "TYPE")
	table.print(out)
	named := map[string]bool{}
	for _, cause := range causes {
		if cause.Worker != "" && !named[cause.Receiver] {
			named[cause.Receiver] = true
			fmt.Fprintf(out, "\nNearly all recent failures of %s were on the worker %s, while other workers succeeded.\n",
				printable(stored.ShownName(cause.Receiver)), printable(cause.Worker))
		}
	}
}
