package cli

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestRepeatedFlags(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		events := b.file("x.jsonl", `{"name": "x", "payload": 1}`)
		for line, want := range map[string]string{
			"fire --file no.jsonl --file " + events:        "--file",
			"resume --receiver b --receiver a":             "--receiver",
			"list --limit 1 --limit 9":                     "--limit",
			"list --limit 9 --limit=9":                     "",
			"list --log-format json --log-format text":     "",
			"fire x --payload 1 --header a=1 --header b=2": "",
		} {
			if want == "" {
				b.succeeds(strings.Fields(line)...)
			} else {
				b.fails(2, []string{want + " has several values"}, strings.Fields(line)...)
			}
		}
	})
}

func TestMistakesThatWouldChangeTheResult(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		jobs := b.file("jobs.csv", "at,run_s\n2026-03-04 09:30:00.1,1.5\n2026-03-04 09:30:02.3,.25\n")
		for line, want := range map[string]string{
			"list --limit 010": "write 10 or 8",
			"fire x --payload 1 --header a=1 --header a=2":            "--header 'a: FIRST, SECOND'",
			"size --backlog 9 --slots 9 --run 1s --growth 2":          "--growth would have no effect",
			"size --cv 2 --arrivals-from " + jobs:                     "--cv would have no effect",
			"simulate --arrivals 5 --arrivals-from " + jobs:           "--arrivals would have no effect",
			"simulate --backlog 9 --scenario slow --fault-share 0.5":  "--fault-share would have no effect",
			"simulate --backlog 9 --scenario queue-loss --slowdown 2": "--slowdown would have no effect",

			"list --limit 007": "",
			"fire x --payload 1 --header a=1 --header a=1":   "",
			"size --backlog 9 --slots 9 --run 1s --growth 1": "",
			"size --cv 2 --run 1s --arrivals-from " + jobs:   "",
		} {
			if want == "" {
				b.succeeds(strings.Fields(line)...)
			} else {
				b.fails(2, []string{want}, strings.Fields(line)...)
			}
		}
	})
}

func TestThereIsNoVariableForADryRun(t *testing.T) {
	t.Setenv("WAYBILL_DRY_RUN", "1")
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		b.fails(2, []string{"add --dry-run"}, "cancel", "--all")
		b.succeeds("cancel", "--all", "--dry-run")
		b.fails(2, []string{"unset it"}, "fire", "x", "--payload", "1")
	})
}

func TestAMisspelledVariableDoesNotSelectOtherData(t *testing.T) {
	for _, c := range []struct{ variable, value, line, want string }{
		{"WAYBILL_NAMESPCE", "eu", "cancel --all", "WAYBILL_NAMESPACE"},
		{"waybill_namespace", "eu", "status", "WAYBILL_NAMESPACE"},
		{"WAYBILL_SERVCE", "crm", "list", "WAYBILL_SERVICE"},
		{"WAYBILL_KEPP", "365d", "relay --once", "WAYBILL_KEEP"},
		{"WAYBILL_NAMESPCE", "eu", "cancel --all --namespace waybill", ""},
		{"WAYBILL_NAMESPCE", "waybill", "list", ""},
		{"WAYBILL_KEPP", "365d", "list", ""},
		{"WAYBILL_SERVICE_URL", "http://waybill", "list", ""},
		{"WAYBILL_SERVICE_HOST", "10.0.0.7", "list", ""},
		{"WAYBILL_NAMESPCE", "eu", "version", ""},
		{"WAYBILL_QUEUE", "mail", "list", ""},
		{"WAYBILL_SLOST", "5", "list", ""},
	} {
		t.Run(c.variable+" "+c.line, func(t *testing.T) {
			t.Setenv(c.variable, c.value)
			bubble.Test(t, func(t *testing.T) {
				if b := setup(t, oneReceiver); c.want == "" {
					b.succeeds(strings.Fields(c.line)...)
				} else {
					b.fails(2, []string{c.variable, c.want}, strings.Fields(c.line)...)
				}
			})
		})
	}
}

func TestVariablesWithoutEffect(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"relay WAYBILL_SLOST": "did you mean WAYBILL_SLOTS?", "relay waybill_slots": "WAYBILL_SLOTS", "relay WAYBILL_LANES": "WAYBILL_LANE?",
		"relay WAYBILL_ALL_LANES": "use --all-lanes",
		"relay WAYBILL_LANE":      "", "worker WAYBILL_KEEP": "", "run WAYBILL_STORE": "", "run WAYBILL_PORT": "", "run WAYBILL_UI_PORT": "", "run WAYBILL_TOKEN": "",
	} {
		name, variable, _ := strings.Cut(line, " ")
		var log strings.Builder
		a := newApp("bridge", waybill.NewRegistry("shop"))
		a.log = slog.New(slog.NewTextHandler(&log, nil))
		cmd, _, _ := a.root.Find([]string{name})
		a.warnOfVariables(cmd, []string{variable + "=secret"})
		if got := log.String(); (got == "") != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%s: log %q, want %q", line, got, want)
		}
	}
}
