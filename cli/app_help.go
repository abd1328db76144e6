package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// globalsInHelp is the annotation with the global flags that do something for a command. Each command accepts all of
// them, so that a script can pass the same ones to each, but its help lists only these. The default is readerFlags.
const globalsInHelp = "waybill-globals-in-help"

// These are the values of globalsInHelp. Each ends with a space, so that you can join them with +.
const (
	noFlags      = " "
	logFlags     = "log-level log-format "
	storeFlags   = "store namespace fingerprint "
	queueFlags   = "backend fallback-backend "
	notifyFlags  = "poll-only notify-interval "
	readerFlags  = storeFlags + logFlags + "receivers "
	writerFlags  = readerFlags + notifyFlags // for commands that can make deliveries due, and then notify the relays
	serviceFlags = readerFlags + queueFlags + notifyFlags + "max-conns "
)

func globalFlagsOf(cmd *cobra.Command) []string {
	byDefault := readerFlags
	if top := strings.Fields(cmd.CommandPath())[1]; top == "help" || top == "completion" { // Cobra adds these
		byDefault = noFlags
	}
	return strings.Fields(cmp.Or(cmd.Annotations[globalsInHelp], byDefault))
}

// flagGroups is the annotation with the headings in a command's help. Each line has a title and the names of its
// flags, separated by tabs.
const flagGroups = "waybill-flag-groups"

// groupFlags adds a heading to the help of a command with many flags. Flags that are in no group come last.
func groupFlags(cmd *cobra.Command, title string, names ...string) {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[flagGroups] += title + "\t" + strings.Join(names, "\t") + "\n"
}

type flagGroup struct {
	title string
	names []string
}

func flagGroupsOf(cmd *cobra.Command) (groups []flagGroup) {
	for line := range strings.Lines(cmd.Annotations[flagGroups]) {
		title, names, _ := strings.Cut(line, "\t")
		groups = append(groups, flagGroup{title, strings.Fields(names)})
	}
	return groups
}

// setUsage replaces the end of the help in all commands below root.
func setUsage(root *cobra.Command) {
	standard := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		if cmd == root {
			return standard(cmd)
		}
		printUsage(cmd.OutOrStderr(), cmd)
		return nil
	})
}

func printUsage(out io.Writer, cmd *cobra.Command) {
	fmt.Fprintf(out, "Usage:\n  %s\n", cmd.UseLine())
	if cmd.HasExample() {
		fmt.Fprintf(out, "\nExamples:\n%s\n", cmd.Example)
	}
	printSubcommands(out, cmd)

	own, title := cmd.LocalFlags(), "Flags"
	var listed, rest []string
	for _, group := range flagGroupsOf(cmd) {
		printFlags(out, group.title, own, group.names)
		listed, title = append(listed, group.names...), "Other flags"
	}
	own.VisitAll(func(flag *pflag.Flag) {
		if !slices.Contains(listed, flag.Name) {
			rest = append(rest, flag.Name)
		}
	})
	printFlags(out, title, own, rest)
	printFlags(out, "Global flags", cmd.InheritedFlags(), globalFlagsOf(cmd))
}

func printSubcommands(out io.Writer, cmd *cobra.Command) {
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintln(out, "\nCommands:")
	}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			fmt.Fprintf(out, "  %-*s %s\n", sub.NamePadding(), sub.Name(), sub.Short)
		}
	}
}

// printFlags keeps the order of the names.
func printFlags(out io.Writer, title string, from *pflag.FlagSet, names []string) {
	chosen := pflag.NewFlagSet(title, pflag.ContinueOnError)
	chosen.SortFlags = false
	for _, name := range names {
		if flag := from.Lookup(name); flag != nil {
			chosen.AddFlag(flag)
		}
	}
	if chosen.HasAvailableFlags() {
		fmt.Fprintf(out, "\n%s:\n%s", title, chosen.FlagUsages())
	}
}
