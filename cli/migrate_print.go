package cli

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/schema"
)

// stepFlags select the SQL that migrate prints.
type stepFlags struct {
	from int
	only string
}

const riverStep = "river"

func (a *app) printSteps(cmd *cobra.Command, flags stepFlags) error {
	store, err := a.storeSQL(flags)
	if err != nil {
		return err
	}
	queue, err := a.queueSQL(flags)
	if err != nil {
		return err
	}
	if store != "" && queue != "" {
		queue += "\n"
	}
	// River comes first, because the store's locks delay Fire until the commit.
	_, err = fmt.Fprint(cmd.OutOrStdout(), queue, store)
	return err
}

func (a *app) storeSQL(flags stepFlags) (string, error) {
	options := wire.StoreOptions{URL: a.store, Namespace: a.namespace}
	all, err := wire.Steps(options, 0)
	if err != nil {
		return "", err
	}
	newest := all[len(all)-1].Format
	if flags.from < 0 || flags.from > newest {
		return "", usagef("--from %d: use a format from 1 to %d, which --status shows", flags.from, newest)
	}
	steps, err := wire.Steps(options, flags.from)
	if flags.only != "" {
		steps = slices.DeleteFunc(steps, func(step schema.Step) bool { return strconv.Itoa(step.Format) != flags.only })
		if len(steps) == 0 && flags.only != riverStep {
			return "", usagef("--step %q: use %s, or a number from %d to %d that is above --from",
				flags.only, riverStep, schema.Oldest, newest)
		}
	}
	return schema.Script(steps), err
}

func (a *app) queueSQL(flags stepFlags) (string, error) {
	urls := slices.DeleteFunc([]string{a.backend, a.fallback}, func(url string) bool { return !wire.HasTables(url) })
	switch {
	case flags.only == riverStep && len(urls) == 0:
		return wire.RiverSQL("river:")
	case flags.only == riverStep:
		return wire.RiverSQL(urls[0])
	case flags.only != "":
		return "", nil
	}
	script := ""
	for _, url := range urls {
		if !wire.InStore(url) {
			a.log.Warn("River has its own database: print its SQL with --step river")
			continue
		}
		text, err := wire.RiverSQL(url)
		if err != nil {
			return "", err
		}
		script += text
	}
	return script, nil
}
