package cli

import (
	"cmp"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/text/parse"
)

// This file finds settings without an effect. It refuses those that would make a command do something else than was asked,
// and only warns of other variables and URL options, because processes of several kinds share those.

// noEffect logs each warning once.
func (a *app) noEffect(setting, reason string) {
	if _, logged := a.warned.LoadOrStore(setting+reason, true); !logged {
		a.log.Warn("a setting has no effect", "setting", setting, "reason", reason)
	}
}

// refuseIf refuses a flag that would be ignored, where the result would then answer another question than was asked.
func refuseIf(condition bool, cmd *cobra.Command, reason string, flags ...string) error {
	if name := firstGiven(cmd.Flags(), flags); condition && name != "" {
		return usagef("--%s would have no effect, because %s: remove it", name, reason)
	}
	return nil
}

// checkRepeats refuses a flag with several values, as in --file a --file b, because only the last one
// would be used. It leaves out the flags of all commands, which scripts set first and then override.
func (a *app) checkRepeats(cmd *cobra.Command) error {
	if cmd.Annotations[ofApplication] != "" {
		return nil
	}
	values := map[string]string{}
	again := pflag.NewFlagSet("", pflag.ContinueOnError)
	again.AddFlagSet(cmd.Flags())
	var refusal error
	_ = again.ParseAll(a.args, func(flag *pflag.Flag, value string) error { // cobra has parsed them without an error
		earlier, repeated := values[flag.Name]
		global := a.root.PersistentFlags().Lookup(flag.Name) != nil
		if repeated && earlier != value && !global && !strings.Contains(flag.Usage, "repeat") {
			refusal = usagef("--%s has several values: use the flag once, and repeat the command for the others", flag.Name)
		}
		values[flag.Name] = value
		return nil
	})
	return refusal
}

// checkEmptyValues refuses a flag such as --dedupe-key "$ID" with an unset variable of the shell. It leaves
// out flags with a default or an environment variable, because an empty value overrides those.
func checkEmptyValues(cmd *cobra.Command) (refusal error) {
	cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		overrides := flag.DefValue != "" || flag.Annotations[variables] != nil || cmd.Root().PersistentFlags().Lookup(flag.Name) != nil
		empty := flag.Changed && flag.Value.Type() == "string" && flag.Value.String() == ""
		isExempt := slices.Contains([]string{"payload", "reason", "correlation-id"}, flag.Name) // the first has its own error
		if empty && !overrides && !isExempt && cmd.Annotations[ofApplication] == "" {
			refusal = usagef("--%s is empty: give a value, or remove the flag", flag.Name)
		}
	})
	return refusal
}

// checkDryRun refuses a variable that looks as if it prevented changes.
func checkDryRun(cmd *cobra.Command) error {
	const variable = variablePrefix + "DRY_RUN"
	isOn, err := parse.Bool(cmp.Or(os.Getenv(variable), "false"))
	if (err == nil && !isOn) || cmd.Flags().Changed("dry-run") || cmd.Annotations[ofApplication] != "" {
		return nil
	}
	return usagef("there is no variable %s: unset it, or add --dry-run if the command has that flag", variable)
}

func (a *app) warnOfURL(url string) {
	ignored := wire.Ignored(url)
	for _, part := range slices.Sorted(maps.Keys(ignored)) {
		a.noEffect(part, ignored[part])
	}
}

// warnOfEmptyLanes finds a misspelled name in the section lanes of a file.
func (a *app) warnOfEmptyLanes() {
	for _, lane := range a.lanes(func(lane string, _ waybill.LaneOptions) bool { return lane != waybill.DefaultLane }) {
		if len(a.registry.Receivers(lane)) == 0 {
			a.noEffect("lane "+lane, "no receiver has this lane")
		}
	}
}

// checkMisspelled refuses a misspelled variable if the command would use or delete other data without it.
func checkMisspelled(cmd *cobra.Command, environment []string) error {
	for _, name := range []string{"store", "namespace", "service", "keep"} {
		flag, want := settingOf(cmd, name), variableName(name)
		if flag == nil || flag.Annotations[variables] == nil || flag.Changed || getenv(want) != "" || cmd.Name() == "version" {
			continue
		}
		for _, variable := range environment {
			given, value, _ := strings.Cut(variable, "=")
			isMeant := parse.Distance(strings.ToUpper(given), want) <= len(name)/4 ||
				name == "store" && (given == want+"_URL" || given == variablePrefix+"DATABASE_URL")
			if isMeant && given != want && value != "" && value != flag.Value.String() {
				return usagef("there is no variable %s: rename it to %s, or pass --%s", given, want, name)
			}
		}
	}
	return nil
}

// warnOfVariables finds variables that look like settings. Other names are not mistakes, because
// Kubernetes and files of receivers also use the prefix.
func (a *app) warnOfVariables(cmd *cobra.Command, environment []string) {
	if os.Getenv("WAYBILL_DELIVERY_ID") != "" { // the variables describe the delivery to a command
		return
	}
	known := knownVariables(a.root)
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		suffix, ours := strings.CutPrefix(strings.ToUpper(name), variablePrefix)
		if !ours || value == "" {
			continue
		}
		flag := cmd.Flags().Lookup(strings.ToLower(strings.ReplaceAll(suffix, "_", "-")))
		switch similar := similarVariable(suffix, known); {
		case slices.Contains(known, name):
		case flag != nil && flag.Annotations[variables] == nil && flag.Name != "version":
			if !flag.Changed && cmd.Annotations[ofApplication] == "" {
				a.noEffect(name, "there is no such variable: use --"+flag.Name)
			}
		case similar != "" && os.Getenv(similar) == "":
			a.noEffect(name, "there is no such variable: did you mean "+similar+"?")
		}
	}
}

func knownVariables(cmd *cobra.Command) (names []string) {
	cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) { names = append(names, flag.Annotations[variables]...) })
	for _, sub := range cmd.Commands() {
		names = append(names, knownVariables(sub)...)
	}
	return names
}

// similarVariable returns the known variable that is close to WAYBILL_ and the suffix, or "".
func similarVariable(suffix string, known []string) string {
	for _, name := range known {
		want, ours := strings.CutPrefix(name, variablePrefix)
		if ours && parse.Distance(suffix, want) <= min(2, len(want)/4) {
			return name
		}
	}
	return ""
}

func (a *app) warnOfExternalLanes(lanes []string) {
	for _, lane := range lanes {
		if a.registry.Lanes()[lane].External {
			a.noEffect("--lane "+lane, "the lane has its own relays and workers")
		}
	}
}
