package cli

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/waybill-go/waybill"
)

var update = flag.Bool("update", false, "update the pages in docs")

const configurationPage = "../docs/configuration.md"

const configurationIntro = `# Configuration

These are the flags of ` + "`bridge`" + ` and of every program that calls ` + "`cli.Main`" + `. A flag overrides its environment variable,
and the variable overrides the default. The program ` + "`worker`" + ` has the flags of ` + "`bridge worker`" + `.

See [how values are written](values.md). The variables of OpenTelemetry switch on [traces](operate/trace.md).

This page is generated from the flags: ` + "`go test ./cli -run TestConfigurationPage -update`" + `.
`

// The page lists all flags of all commands.
func TestConfigurationPage(t *testing.T) {
	t.Parallel()
	root := newApp("bridge", waybill.NewRegistry()).root
	var page strings.Builder
	page.WriteString(configurationIntro)
	writeFlags(&page, "All commands", root.PersistentFlags())
	for _, cmd := range root.Commands() {
		for _, each := range append([]*cobra.Command{cmd}, cmd.Commands()...) {
			writeFlags(&page, each.CommandPath(), localFlags(each))
		}
	}
	if *update {
		if err := os.WriteFile(configurationPage, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	written, err := os.ReadFile(configurationPage)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(page.String(), string(written)); diff != "" {
		t.Errorf("the page differs from the flags: run go test ./cli -run TestConfigurationPage -update (-flags +page):\n%s", diff)
	}
}

func localFlags(cmd *cobra.Command) *pflag.FlagSet {
	flags := pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if flag.Name != "help" && !flag.Hidden {
			flags.AddFlag(flag)
		}
	})
	return flags
}

func writeFlags(page *strings.Builder, title string, flags *pflag.FlagSet) {
	if !flags.HasFlags() {
		return
	}
	fmt.Fprintf(page, "\n## %s\n\n| Flag | Environment | Default | Meaning |\n|---|---|---|---|\n", title)
	flags.VisitAll(func(flag *pflag.Flag) {
		var names []string
		_, meaning := pflag.UnquoteUsage(flag)
		for _, name := range flag.Annotations[variables] {
			names = append(names, "`"+name+"`")
			meaning = strings.ReplaceAll(meaning, " [$"+name+"]", "")
		}
		standard := strings.Trim(flag.DefValue, "[]")
		if before, text, ok := strings.Cut(meaning, " (default "); ok {
			meaning, standard = before, strings.TrimSuffix(text, ")")
		} else if standard == "0" || standard == "0s" || standard == "false" {
			standard = ""
		}
		fmt.Fprintf(page, "| `--%s` | %s | %s | %s |\n", flag.Name, strings.Join(names, ", "), standard, strings.ReplaceAll(meaning, "|", `\|`))
	})
}
