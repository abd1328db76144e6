package cli

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/storage/schema"
)

func (a *app) migrateCommand() *cobra.Command {
	var printOnly, status bool
	var steps stepFlags
	cmd := &cobra.Command{
		Use:   "migrate",
		Short: "Create or update Waybill's tables",
		Long: `Create or update Waybill's tables, and River's too if you use River as the queue or as the
fallback queue. If the database has been copied, this also repairs Waybill's sequences.

It is safe to run this from several processes at once, and to repeat it after a failure. Programs
of the previous release can keep running in the meantime. For older ones, see
docs/operate/upgrade.md.

If you use your own migration tool, --print writes the SQL instead of running it. Step N
upgrades the tables to format N. The SQL is for PostgreSQL, unless --store names another
kind of database.`,
		Example: `  bridge migrate --store postgres://app:secret@localhost:5432/app
  bridge migrate --store postgres://app:secret@localhost:5432/app --backend river:
  bridge migrate --store mysql://app:secret@localhost:3306/app
  bridge migrate --status
  bridge migrate --print >waybill.sql
  bridge migrate --print --store mysql: >waybill.sql
  bridge migrate --print --from 11 >upgrade.sql`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case printOnly && status:
				return usagef("--print and --status exclude each other")
			case printOnly:
				return a.printSteps(cmd, steps)
			case cmd.Flags().Changed("from") || cmd.Flags().Changed("step"):
				return usagef("--from and --step need --print")
			}
			options, err := a.storeOptions(0)
			if err != nil {
				return err
			}
			if a.fingerprint != "" { // only tables that already work can have advised this command
				if _, err := a.openStore(cmd, 0, mayOnlyRead); err != nil {
					return err
				}
			}
			if status {
				return printFormat(cmd, options)
			}
			return a.migrate(cmd, options)
		},
	}
	cmd.Flags().BoolVar(&status, "status", false, "show which format the tables are in, without migrating")
	cmd.Flags().BoolVar(&printOnly, "print", false, "print the SQL without connecting")
	cmd.Flags().IntVar(&steps.from, "from", 0, "print only the steps needed to upgrade from this `format`")
	cmd.Flags().StringVar(&steps.only, "step", "", "print only this `step`: a number, or river")
	return cmd
}

func (a *app) migrate(cmd *cobra.Command, options wire.StoreOptions) error {
	changed, err := wire.Migrate(cmd.Context(), options)
	if err != nil {
		return fmt.Errorf("migrate the store: %w", err)
	}
	state, err := wire.Inspect(cmd.Context(), options)
	switch {
	case err != nil:
		return fmt.Errorf("read the format of the store: %w", err)
	case state.Err() != nil:
		return state.Err()
	case state.Current():
		printState(cmd, "store", changed)
	default:
		fmt.Fprintf(cmd.OutOrStdout(), "the store works, but %s: migrate as the owner of the tables to repair that\n", state.Repairs[0].Problem)
	}
	for _, url := range []string{a.backend, a.fallback} {
		if !a.queues.hasTables(url) {
			continue
		}
		changed, err := wire.MigrateQueue(cmd.Context(), a.queueOptions(url))
		if err != nil {
			return fmt.Errorf("migrate the queue: %w", err)
		}
		printState(cmd, "queue", changed)
	}
	return nil
}

func printState(cmd *cobra.Command, what string, changed bool) {
	state := "was up to date"
	if changed {
		state = "is now up to date"
	}
	fmt.Fprintf(cmd.OutOrStdout(), "the schema of the %s %s\n", what, state)
}

func printFormat(cmd *cobra.Command, options wire.StoreOptions) error {
	state, err := wire.Inspect(cmd.Context(), options)
	if err != nil {
		return fmt.Errorf("read the format of the store: %w", err)
	}
	text := fmt.Sprintf("the tables have format %d, and are up to date", state.Format)
	switch problem, clash := state.Err(), state.CheckNames(); {
	case problem != nil && clash != nil:
		text = fmt.Sprintf("%v\nthe migration can't finish yet, because %v", problem, clash)
	case problem != nil:
		text = problem.Error()
	case !state.Current():
		text = fmt.Sprintf("the tables have format %d and work, but %s: run `bridge migrate` to repair that",
			state.Format, state.Repairs[0].Problem)
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), text)
	return err
}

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
	urls := slices.DeleteFunc([]string{a.backend, a.fallback}, func(url string) bool { return !a.queues.hasTables(url) })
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
		if a.store != "" && !wire.IsPostgres(a.store) {
			return "", wire.ErrRiverNeedsPostgres
		}
		text, err := wire.RiverSQL(url)
		if err != nil {
			return "", err
		}
		script += text
	}
	return script, nil
}
