package cli

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// printSuccesses prints the last success of all receivers, or of the quiet ones.
func printSuccesses(cmd *cobra.Command, st store.Store, quietFor time.Duration) error {
	successes, err := ops.LastSuccesses(cmd.Context(), st, quietFor)
	if err != nil {
		return err
	}
	now, err := st.Now(cmd.Context())
	if err != nil {
		return err
	}
	return printAs(cmd, successes, func(out io.Writer) {
		if len(successes) == 0 && quietFor > 0 {
			fmt.Fprintln(out, "no receiver has been quiet for", ops.Span(quietFor))
			return
		}
		table := newTable(3, "RECEIVER", "LANE", "LAST SUCCESS (UTC)", "AGO")
		for _, success := range successes {
			at, ago := "never", "-"
			if last := success.Last; last != nil {
				at, ago = last.Format("2006-01-02 15:04"), ops.Span(now.Sub(*last))
			}
			table.add(success.Receiver, cmp.Or(success.Lane, "-"), at, ago)
		}
		table.print(out)
	})
}
