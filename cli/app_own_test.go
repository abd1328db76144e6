package cli

import (
	"context"
	"flag"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

// addOwn gives the program one command of its own, and returns how often that has run.
func (b *testBundle) addOwn(name string, flags *flag.FlagSet) *int {
	runs := new(int)
	own := Command{Name: name, Help: "Do our own thing", Flags: flags, Run: func(context.Context, store.Store, []string) error {
		*runs++
		return nil
	}}
	b.program = func(reg *waybill.Registry) *app { return newApp("shop", reg, own) }
	return runs
}

func TestOwnCommandWinsOverEachBuiltInOne(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		names := []string{"help", "completion", "waybill"}
		for _, cmd := range newApp("bridge", waybill.NewRegistry("shop")).root.Commands() {
			names = append(append(names, cmd.Name()), cmd.Aliases...)
		}
		for _, name := range names {
			runs := b.addOwn(name+" [FILE]", nil)
			listed := regexp.MustCompile(`(?m)^  `+name+` .*`).FindAllString(b.succeeds("--help=true").out, -1)
			if len(listed) != 1 || !strings.Contains(listed[0], "our own") || !strings.Contains(b.succeeds(name, "-h").out, "our own") {
				t.Errorf("the help describes another command %s: %q", name, listed)
			} else if b.succeeds(name, "cancel"); *runs != 1 {
				t.Errorf("the program's own %s ran %d times", name, *runs)
			}
		}
	})
}

func TestAdviceFollowsAReplacedCommand(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		b.addOwn("batches", nil)
		for line, want := range map[string]string{
			"waybill batches":        "there are no batches",
			"waybill batches --help": "  shop waybill batches --open",
			"waybill batches cancel": "`shop waybill batches`",
			"waybill batchez":        "unknown command",
		} {
			if got := b.run(strings.Fields(line)...); !strings.Contains(got.out+got.err, want) {
				t.Errorf("%s: got %+v, want %q", line, got, want)
			}
		}
		a := newApp("shop", waybill.NewRegistry("shop"), Command{Name: "run"}, Command{Name: "waybill"})
		const want = "shop running && shop waybill-builtin run --lane 'a bridge run'"
		if got := a.renamed("bridge running && bridge run --lane 'a bridge run'"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// The global setting still comes from its variable, or the command would silently use another store.
func TestOwnFlagWinsOverEachGlobalOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		t.Setenv("WAYBILL_STORE", b.store)
		t.Setenv("WAYBILL_SLOTS", "3") // only the built-in run may have an opinion on these two
		t.Setenv("WAYBILL_LANE", "mail")
		b.store, b.backend, b.receivers = "", "", ""
		names := []string{"version", "json", "target", "h"}
		b.program(b.registry()).root.PersistentFlags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
		for _, name := range names {
			flags := flag.NewFlagSet("run", flag.ContinueOnError)
			value := flags.String(name, "", "our own flag")
			runs := b.addOwn("run", flags)
			if got := b.run("run", "--"+name, "ours"); *runs != 1 || *value != "ours" || got.err != "" {
				t.Errorf("--%s: %d runs with the value %q: %+v", name, *runs, *value, got)
			}
			listed := regexp.MustCompile(`(?m)^(  -\w, |      )--` + name + ` `)
			if help := b.succeeds("run", "--help").out; len(listed.FindAllString(help, -1)) != 1 || !strings.Contains(help, "our own flag") {
				t.Errorf("the help describes another --%s:\n%s", name, help)
			}
		}
	})
}
