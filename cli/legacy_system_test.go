//go:build system || soak

package cli

import (
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/cli/internal/legacy"
	"github.com/waybill-go/waybill/internal/test/poll"
	testprocess "github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// shellCommands returns the arguments of each command in a script, as a shell passes them.
func shellCommands(t *testing.T, script string) (commands [][]string) {
	t.Helper()
	for _, name := range []string{"bridge", "worker", "psql"} {
		script = name + `() { printf '%s\t' ` + name + ` "$@"; echo; }; ` + script
	}
	out, err := exec.CommandContext(t.Context(), "sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	for line := range strings.Lines(string(out)) {
		commands = append(commands, strings.Split(strings.TrimSuffix(line, "\t\n"), "\t"))
	}
	return commands
}

// The lines are those of the old help, docs and deploy.
func TestOldCommandLines(t *testing.T) {
	t.Parallel()
	for _, args := range shellCommands(t, strings.Join(recorded(t, "lines.txt"), "\n")) {
		if _, got := prepared(t, args); got.status != 0 {
			t.Errorf("%v: %s", args, got.err)
		}
	}
}

func TestOldMigrateCommands(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	b.store, b.backend = services.Postgres(t), "river:?poll_only=true"
	for _, name := range []string{"print", "status"} {
		if got, want := b.run("migrate", name), b.run("migrate", "--"+name); got.out == "" || got.out != want.out || got.status != want.status {
			t.Errorf("migrate %s: %+v, want %+v", name, got, want)
		}
	}
	if b.run("status").status != 1 {
		t.Error("the tables exist before migrate up")
	}
	b.succeeds("migrate", "up")
	b.succeeds("relay", "--once", "--wake", "poll")
}

func TestOldURLs(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ old, want, warning string }{
		{"amqp://u:secret@a,b/v?queue_type=classic", "", ""},
		{"amqp://u:12/secret@a,amqp://u:12/secret@b", "", ""},
		{"river:?schema=q", "", ""},
		{"river:?poll_only=true&schema=q", "river:?schema=q", "poll_only"},
		{"river+postgres://u:secret@a/db?poll_only=1", "river+postgres://u:secret@a/db", "poll_only"},
		{"amqp://a/%2F?queue_type=quorum&heartbeat=5", "amqp://a/%2F?heartbeat=5", ""},
		{"amqps://a,b?passive=true", "amqps://a,b", "passive"},
		{"amqp://u:x,secret@a:1/v, amqp://u:x,secret@[::1]:2/v?queue_type=classic", "amqp://u:x,secret@a:1,[::1]:2/v?queue_type=classic", ""},
		{"amqp://u:secret@a,amqp://other:secret@b", "amqp://u:secret@a", "the URL of b"},
	} {
		if test.want == "" {
			test.want = test.old
		}
		var log output
		got := legacy.QueueURL(slog.New(slog.NewTextHandler(&log, nil)), test.old)
		if text := log.String(); got != test.want || !strings.Contains(text, test.warning) || (test.warning == "" && text != "") || strings.Contains(text, "secret") {
			t.Errorf("%+v: got %s, and the log %q", test, got, text)
		}
	}
	b, node := setup(t, oneReceiver), services.RabbitMQ(t)
	b.succeeds("fire", "a", "--payload", "1")
	if got := b.succeeds("relay", "--once", "--lane", "mail", "--backend", node+","+node+"?queue_type=quorum").out; got != "enqueued: 1\n" {
		t.Errorf("a relay with a list of URLs prints %q", got)
	}
}

func TestOldRelayWithoutQueue(t *testing.T) {
	t.Parallel()
	b := setup(t, "receivers: [{key: a, event: '*', lane: mail, site: relay, exec: {command: ['true']}}]")
	cmd := exec.Command(os.Args[0], "relay", "--all-lanes", "--poll", "20ms", "--store", b.store, "--receivers", b.receivers)
	cmd.Env = append(os.Environ(), asProgram+"=1")
	relay, err := testprocess.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	defer relay.Kill()
	st := b.openSQLite(waybill.NewRegistry())
	for round := 1; round <= 2; round++ { // it goes on after SIGHUP
		b.succeeds("fire", "a", "--payload", "1")
		poll.Until(t, "the delivery has succeeded", func() bool {
			n, _ := st.Matching(t.Context(), store.Filter{Status: waybill.Succeeded})
			return n == round
		})
		if err := cmd.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		poll.Until(t, "the warning", func() bool { return strings.Count(relay.Log(), "SIGHUP is ignored") == round })
	}
}

func TestOldFlagsHaveEffects(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	b.succeeds("fire", "--file", b.file("events.jsonl", strings.Repeat(`{"name": "a", "payload": 1}`+"\n", 90)))
	for _, test := range []struct {
		line   string
		status int
		want   string
	}{
		{"relay --lane mail --passes 1 --window off", 0, ""},
		{"status --json", 0, `"claimed": 90`},
		{"relay --passes 1 --window-horizon 1h", 1, "1h0m0s"},
		{"relay --window on", 2, "--window: use auto or off"},
		{"worker --wake never", 2, "--wake: use notify or poll"},
		{"health --admin " + closedPort(t) + " --timeout 1ns", 1, "deadline exceeded"},
		{"health --admin " + closedPort(t) + " --timeout 0s", 2, "use a time above 0"},
		{"size --lease 60s --run 1s", 0, "66 rows"},
		{"size --lease 1s --run 2s", 1, "does not fit"},
		{"size --lease 1s --run 0s", 2, "above 0"},
		{"size --backlog 10 --rate 1 --plot " + b.folder + "/lease.png", 0, "lease.png.svg"},
		{"simulate --backlog 10 --scenario incident --window auto", 0, ", a window"},
		{"simulate --backlog 10 --scenario relay-loss --window off", 0, ", no window"},
		{"simulate --backlog 10 --scenario steady --rate 10", 0, "20 slots, runs of 2s"},
		{"simulate --backlog 10 --rate 10 --run 3s", 0, "30 slots, runs of 3s"},
		{"simulate --rate 10 --run 3s --workers 2", 2, "remove one"},
		{"simulate --rate NaN", 2, "above 0"},
		{"simulate --max-events 10", 6, "stopped early"},
		{"simulate --arrivals-from store --lane mail --newest 7", 0, "burst: 7 deliveries"},
		{"demo --store= --backend river --file " + b.file("one.jsonl", eventWithAllKeys), 0, "River needs PostgreSQL"},
		{"worker --backend river+sqlite:river.db", 1, "River needs PostgreSQL"},
		{"migrate down --force", 1, "changes nothing"},
		{"status --json", 0, `"owed": 90`},
	} {
		if got := b.run(strings.Fields(test.line)...); got.status != test.status || !strings.Contains(got.out+got.err, test.want) {
			t.Errorf("%s: %+v, want status %d and %q", test.line, got, test.status, test.want)
		}
	}
	if _, err := os.Stat(b.folder + "/lease.png.svg"); err != nil {
		t.Error(err)
	}
}
