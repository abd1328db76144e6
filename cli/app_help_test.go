package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestHelpListsEachOwnFlagOnceAndOnlyUsefulGlobalOnes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		help := func(command string) string { return b.succeeds(append(strings.Fields(command), "--help")...).out }
		listings := func(help, flag string) int {
			return len(regexp.MustCompile(`(?m)^(  -\w, |      )--`+flag+`\s`).FindAllString(help, -1))
		}
		root := newApp("bridge", waybill.NewRegistry("shop")).root
		for _, cmd := range visibleCommands(root) {
			printed := help(strings.TrimPrefix(cmd.CommandPath(), "bridge"))
			cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
				if n := listings(printed, flag.Name); n != 1 && !flag.Hidden {
					t.Errorf("%s lists --%s %d times", cmd.CommandPath(), flag.Name, n)
				}
			})
			for _, group := range flagGroupsOf(cmd) {
				for _, name := range group.names {
					if cmd.Flag(name) == nil || !strings.Contains(printed, group.title) {
						t.Errorf("%s lacks --%s or its heading %q", cmd.CommandPath(), name, group.title)
					}
				}
			}
		}
		for command, want := range map[string]string{
			"version": "", "completion bash": "", "migrate": "store backend", "list": "store receivers",
			"retry": "store receivers poll-only", "status": "store receivers backend", "run": "store receivers backend poll-only",
			"simulate": "", "incoming retry": "store receivers",
		} {
			var got []string
			for _, flag := range []string{"store", "receivers", "backend", "poll-only"} {
				if listings(help(command), flag) > 0 {
					got = append(got, flag)
				}
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%s lists the global flags %v, want %q", command, got, want)
			}
		}
		b.succeeds("version", "--backend", "local:", "--poll-only")
	})
}
