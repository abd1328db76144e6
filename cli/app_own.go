package cli

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/feature/identity"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/text/escape"
	"github.com/waybill-go/waybill/store"
)

// Any release can add a command whose name an application already uses, so the application's command always wins.
// The built-in one can't simply disappear, because the status may advise running it. It moves below a parent command,
// as in "shop waybill batches", and advice and examples follow it there.

func (a *app) ownCommand(own Command) *cobra.Command {
	cmd := &cobra.Command{Use: own.Name, Short: own.Help, RunE: func(cmd *cobra.Command, args []string) error {
		return a.withStore(cmd, func(st store.Store) error { return own.Run(cmd.Context(), st, args) })
	}}
	cmd.Annotations = map[string]string{ofApplication: "true"}
	if own.Flags != nil {
		cmd.Flags().AddGoFlagSet(own.Flags)
	}
	// Cobra would add its own -h and its own help command, even though their names are taken.
	if cmd.Flags().Lookup("h") != nil && cmd.Flags().Lookup("help") == nil {
		cmd.Flags().Bool("help", false, "help for "+cmd.Name())
	}
	if cmd.Name() == "help" {
		a.root.SetHelpCommand(cmd)
	}
	return cmd
}

// makeWayFor moves the built-in commands whose names the application uses.
func (a *app) makeWayFor(own []*cobra.Command) {
	isTaken := func(name string) bool {
		return slices.ContainsFunc(own, func(cmd *cobra.Command) bool { return cmd.Name() == name })
	}
	parent := &cobra.Command{
		Use:     "waybill",
		Short:   "Run a built-in command whose name this application also uses",
		GroupID: otherCommands,
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	for isTaken(parent.Use) {
		parent.Use += "-builtin"
	}
	a.moved = map[string]string{}
	for _, cmd := range slices.Clone(a.root.Commands()) {
		if slices.Contains(own, cmd) {
			continue
		}
		cmd.Aliases = slices.DeleteFunc(cmd.Aliases, isTaken)
		if isTaken(cmd.Name()) {
			a.root.RemoveCommand(cmd)
			cmd.GroupID = ""
			parent.AddCommand(cmd)
			a.moved[cmd.Name()] = parent.Name() + " " + cmd.Name()
		}
	}
	if parent.HasSubCommands() {
		a.root.AddCommand(parent)
	}
}

// named rewrites the commands in a piece of advice, so that they work in this program, and only on the same store.
func (a *app) named(text string) string {
	return a.address(cmp.Or(a.opened, identity.Identity{Namespace: a.namespace}).Flags()).Apply(text)
}

// renamed is named for a text whose advice already names the store. The rest of it may quote a destination's error.
func (a *app) renamed(text string) string { return a.address("").Apply(text) }

// address has a placeholder for the store's URL, which can contain a password. If no variable names a store, a command
// without --store just fails.
func (a *app) address(store string) command.Address {
	program := escape.Shell(a.root.Name())
	if a.overrides("store") {
		program += " --store YOUR_DATABASE_URL"
	}
	return command.Address{Program: program, Paths: a.moved, Store: store}
}

// overrides reports whether the same command would use another value without a global flag.
func (a *app) overrides(name string) bool {
	flag := a.root.Flag(name)
	if flag == nil || !flag.Changed {
		return false
	}
	otherwise := cmp.Or(getenv(variableOf(flag)), flag.DefValue)
	return otherwise != "" && otherwise != flag.Value.String()
}

// renameAll is renamed for the texts of a result of package ops, before it is printed as text or as JSON.
func (a *app) renameAll(texts ...*string) {
	for _, text := range texts {
		*text = a.renamed(*text)
	}
}

var exampleCommand = regexp.MustCompile(`bridge [\w-]+`)

// namedExample is named for a constant text, in which every "bridge" means the program.
func (a *app) namedExample(text string) string {
	text = exampleCommand.ReplaceAllStringFunc(text, command.Address{Paths: a.moved}.Apply)
	return strings.ReplaceAll(text, "bridge", a.root.Name())
}
