package cli

import (
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/waybill-go/waybill/internal/text/parse"
)

// pruneFlags say how relays delete old events.
type pruneFlags struct {
	every     time.Duration
	batchSize int
}

func (p *pruneFlags) add(flags *pflag.FlagSet) {
	flags.Func("prune-every", "`time` between two deletions of old events (default 1m)", func(text string) (err error) {
		p.every, err = parse.PositiveDuration(text)
		return err
	})
	addPruneBatchFlag(flags, "prune-batch-size", &p.batchSize)
	fromEnv(flags, "prune-every", "prune-batch-size")
}

func addPruneBatchFlag(flags *pflag.FlagSet, name string, rows *int) {
	const usage = "delete at most `N` rows of events and attempts in one transaction (default 5000, or 1000 in SQLite)"
	flags.Func(name, usage, func(text string) (err error) {
		*rows, err = parse.Int(text)
		if err == nil && (*rows < 1 || *rows > math.MaxInt32) {
			return fmt.Errorf("use 1 to %d", math.MaxInt32)
		}
		return err
	})
}

func (a *app) warnOfUnusedPrune(cmd *cobra.Command, once bool) {
	a.unusedIf(a.keep < 0, cmd, "--keep forever deletes nothing", "prune-every", "prune-batch-size")
	a.unusedIf(once && a.keep >= 0, cmd, "--once prunes once", "prune-every")
}

// warnOfMinutes warns of a time such as 6m before events are deleted, because it can be meant as months.
func (a *app) warnOfMinutes(setting, text string, keep time.Duration) {
	if months := parse.AsMonths(text); months != "" {
		a.log.Warn("m means minutes, not months: older events are deleted", "setting", setting, "value", parse.Trim(text),
			"for_months_write", months, "for_minutes_write", fmt.Sprintf("%gmin", keep.Minutes()))
	}
}
