package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/ops"
)

// recorded returns the lines of a file in testdata/format1. They are from commit e0858d5.
func recorded(t *testing.T, name string) []string {
	t.Helper()
	text, err := os.ReadFile("testdata/format1/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// prepared does everything for a command line except the command's own work.
func prepared(t *testing.T, args []string) (*cobra.Command, result) {
	t.Helper()
	a := newApp("bridge", waybill.NewRegistry())
	if args[0] == "worker" {
		a = newWorker("worker", waybill.NewRegistry())
	}
	cmd, _, err := a.root.Find(args[1:])
	if err != nil {
		t.Fatal(err)
	}
	cmd.RunE = func(*cobra.Command, []string) error { return nil }
	var stderr output
	a.root.SetErr(&stderr)
	return cmd, result{status: a.execute(t.Context(), args[1:]), err: stderr.String()}
}

func TestOldFlagsExist(t *testing.T) {
	t.Parallel()
	commands := map[string]*cobra.Command{}
	for _, cmd := range allCommands() {
		commands[cmd.CommandPath()] = cmd
	}
	for _, line := range recorded(t, "flags.txt") {
		if line == "bridge status --admin WAYBILL_ADMIN" {
			continue // it must not warn: see TestOldStatusOfProcesses
		}
		path, rest, _ := strings.Cut(line, " --")
		name, variable, _ := strings.Cut(rest, " ")
		cmd := commands[path]
		if cmd == nil || (name != "" && cmd.Flag(name) == nil) || (variable != "" && !slices.Contains(cmd.Flag(name).Annotations[variables], variable)) {
			t.Errorf("%s is missing", line)
		}
	}
}

func TestOldFlagsSetTodays(t *testing.T) {
	for _, test := range []struct{ variables, line, want string }{
		{"", "bridge fire --wake poll", "poll-only=true"},
		{"WAKE=poll", "worker", "poll-only=true"},
		{"WAKE=poll", "bridge worker --wake notify", "poll-only=false"},
		{"WAKE=poll POLL_ONLY=false", "bridge relay", "poll-only=false"},
		{"POLL_ONLY=true", "bridge relay --wake notify", "poll-only=false"},
		{"WINDOW=off", "bridge relay", "no-window=true"},
		{"WINDOW=off", "bridge relay --max-wait 1s", "no-window=false"},
		{"WINDOW=off", "bridge simulate", "no-window=false"},
		{"", "bridge relay --window auto --no-window", "no-window=true"},
		{"WINDOW_HORIZON=3s", "bridge relay", "max-wait=3s"},
		{"WINDOW_HORIZON=3s", "bridge relay --no-window", "max-wait=0s"},
		{"MAX_WAIT=1s", "bridge relay --window-horizon 3s", "max-wait=3s"},
	} {
		t.Run(test.variables+" "+test.line, func(t *testing.T) {
			for _, variable := range strings.Fields(test.variables) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv("WAYBILL_"+name, value)
			}
			cmd, got := prepared(t, strings.Fields(test.line))
			if name, want, _ := strings.Cut(test.want, "="); got.err != "" || cmd.Flag(name).Value.String() != want {
				t.Errorf("--%s is %s, want %s: %s", name, cmd.Flag(name).Value, want, got.err)
			}
		})
	}
}

func TestOldFlagsWarn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		t.Setenv("WAYBILL_STRICT", "true")
		b := setup(t, oneReceiver)
		got := b.succeeds("relay", "--once", "--wake-interval", "0", "--orphan-after", "1m").err
		for _, setting := range []string{"WAYBILL_STRICT", "--wake-interval", "--orphan-after"} {
			if strings.Count(got, `is ignored","setting":"`+setting) != 1 {
				t.Errorf("want one warning about %s in %s", setting, got)
			}
		}
		if help := b.succeeds("relay", "--help").out; strings.Contains(help, "--wake") {
			t.Errorf("the help has an old flag:\n%s", help)
		}
	})
}

// flatten returns the values of a JSON text by paths such as .lanes.0.owed.
func flatten(t *testing.T, text string) map[string]any {
	t.Helper()
	var root any
	if err := json.Unmarshal([]byte(text), &root); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
	values := map[string]any{}
	var add func(path string, value any)
	add = func(path string, value any) {
		switch value := value.(type) {
		case map[string]any:
			for name, inner := range value {
				add(path+"."+name, inner)
			}
		case []any:
			for i, inner := range value {
				add(fmt.Sprint(path, ".", i), inner)
			}
		default:
			values[path] = value
		}
	}
	add("", root)
	return values
}

// The old program printed the recorded output after the commands of setupFilled.
func TestOldJSON(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		oneOf := func(patterns ...string) *regexp.Regexp { return regexp.MustCompile(strings.Join(patterns, "|")) }
		gone := oneOf(`\.note$`, `\.warnings\.`, `dead_worker_wait`, `^simulate.* \.events`, `standard_lease`,
			`^size .*--backlog.*inputs\.(dispersion|poll|batch|send|per_row|relay_rate)`, `live\.(held_back|span|busy_settled|last_queue)`)
		onlyType := oneOf(
			`oldest|\.pause\.(until|since|left|by)|as_of|\.seconds|heard`,                                         // they depend on the time and the machine
			`\.failed|verdict|holds_rows|uncancellable`,                                                           // they have another meaning today
			`cost\.writes|lost_broker|^simulate.*writes|broker-loss.* \.(finish|deepest|longest|stopped|settled)`, // relays work differently
		)
		b := setupFilled(t)
		for _, line := range recorded(t, "json.txt") {
			command, old, _ := strings.Cut(line, "\t")
			today := flatten(t, b.runJSON(strings.Fields(command)...).out)
			for path, want := range flatten(t, old) {
				got, name := today[path], command+" "+path
				same := got == want || (onlyType.MatchString(name) && reflect.TypeOf(got) == reflect.TypeOf(want))
				if number, ok := got.(float64); ok && !same {
					wanted, ok := want.(float64)
					same = ok && math.Abs(number-wanted) < 1e-6
				}
				if !same && want != nil && !gone.MatchString(name) {
					t.Errorf("%s = %v, want %v", name, got, want)
				}
			}
		}
	})
}

func wantValues(t *testing.T, text string, want map[string]any) {
	t.Helper()
	got := flatten(t, text)
	for path, value := range want {
		if found, ok := got[path]; !ok || fmt.Sprint(found) != fmt.Sprint(value) {
			t.Errorf("%s = %v, want %v", path, found, value)
		}
	}
}

func TestOldStatusOfProcesses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		t.Setenv("WAYBILL_ADMIN", closedPort(t))
		b := setupFilled(t)
		b.succeeds("fire", "order.placed", "--payload", "2")
		b.receivers = b.file("other.yaml", "receivers: [{key: works, event: other, exec: ['true']}]")
		got := b.runJSON("status")
		if got.err != "" {
			t.Errorf("status warns about the variable of relays and workers: %s", got.err)
		}
		wantValues(t, got.out, map[string]any{
			".live.lanes.1.window": 20, ".live.lanes.1.window_waiting": 1, ".live.lanes.1.drain_per_second": 2, ".lanes.1.queue.consumers": 4,
			".wake_ups.heard": false, ".wake_ups.error": "no connection", ".unknown_receivers.0": "fails",
			".unknown_events.0.receiver": "works", ".unknown_events.0.event": "order.placed", ".unknown_events.0.owed": 1,
		})
	})
}

func TestOldStatusCountsNoLargeHistory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, cmd := setupFilled(t).openSQLite(waybill.NewRegistry()), &cobra.Command{}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		cmd.SetContext(ctx)
		report, err := ops.Status(ctx, st, nil)
		if err != nil {
			t.Fatal(err)
		}
		report.Database.Bytes = 1 << 30
		text, err := jsonText(statusJSON(cmd, st, report))
		if err != nil {
			t.Fatal(err)
		}
		wantValues(t, text, map[string]any{".succeeded": nil, ".cancelled": nil, ".claimed": 1, ".dead": 1})
	})
}
