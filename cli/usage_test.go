package cli

import (
	"encoding/json"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/buildinfo"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestWrongUsage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		bare := *b
		bare.store, bare.backend, bare.receivers = "", "", ""
		for _, test := range []struct {
			bundle *testBundle
			args   string
			want   string
		}{
			{b, "deliver", `unknown command "deliver" for "bridge"`},
			{b, "stauts", `unknown command "stauts" for "bridge" (did you mean status?): see`},
			{b, "relay --fast", "unknown flag: --fast: see 'bridge relay --help'"},
			{b, "status now", `unknown command "now" for "bridge status"`},
			{b, "status mysql://shop:secret@db/shop", `unknown command "[hidden]" for "bridge status"`},
			{b, "shop:secret@tcp(db)/shop", `unknown command "[hidden]" for "bridge"`},
			{b, "migrate postgres://db/shop?password=secret", `unknown command "[hidden]" for "bridge migrate"`},
			{b, "relay --poll=redis://:secret@cache", `invalid argument "[hidden]" for "--poll"`},
			{b, "relay --once --limit many", `invalid argument "many" for "--limit"`},
			{b, "relay --poll 5", `invalid argument "5" for "--poll"`},
			{&bare, "status", "there is no store: set --store or WAYBILL_STORE to postgres://"},
			{&bare, "migrate", "there is no store"},
			{&bare, "relay --once", "your own program that calls cli.Main"},
			{&bare, "worker", "your own program that calls cli.Main"},
			{&bare, "run", "no receivers are declared"},
			{&bare, "fire a --payload 1", "no receivers are declared"},
			{b, "relay --limit 5", "--limit needs --once"},
			{b, "relay --once --passes 5", "exclude each other"},
			{b, "relay --all-lanes --lane mail", "exclude each other"},
			{b, "relay --no-window --max-wait 1s", "exclude each other"},
			{b, "relay --once --limit 0", "must be 1 or more"},
			{b, "relay --batch-size 0", "must be 1 or more"},
			{b, "relay --poll 0s", "must be above 0"},
			{b, "relay --lane mail,mail", "--lane mail is given twice"},
			{b, "relay --slots 0", "--slots 0: use 1 or more"},
			{b, "worker --drain 0s", "--drain 0s: use a time above 0"},
			{b, "worker --backend local:", "--backend is local:, a queue inside one process: use 'bridge run'"},
			{b, "worker --pprof", "--pprof needs --admin"},
			{b, "run --admin 9090", `--admin "9090": use host:port`},
			{b, "health", "the address is missing"},
			{b, "status --log-level loud", "--log-level loud: use debug, info, warn or error"},
			{b, "status --log-format xml", "--log-format xml: use text, json or auto"},
			{b, "fire", "give NAME and --payload, or --file"},
			{b, "fire a", "give NAME and --payload, or --file"},
			{b, "fire a --file x", "--file excludes NAME and --payload"},
			{b, "fire a --payload 1 --occurred-at noon", `"noon" for "--occurred-at" flag: write the time like`},
			{b, "pause --reason x", "name a lane, or a receiver with --receiver"},
			{b, "pause mail --reason x --for 0s", "--for 0s: use a time above 0"},
			{b, "demo --store sqlite:x", "--store must be a postgres:// or mysql:// URL"},
		} {
			test.bundle.fails(2, []string{test.want, "--help'"}, strings.Fields(test.args)...)
		}
	})
}

func TestPauseWithoutReasonNamesTheFlag(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		b.succeeds("pause", "mail", "--dry-run")
		for _, args := range [][]string{{"pause", "mail"}, {"pause", "mail", "--reason", " "}, {"schedules", "pause", "report"}} {
			b.fails(1, []string{"the reason is missing", "--reason"}, args...)
		}
	})
}

func TestHelpOfMaxWaitMentionsExpiry(t *testing.T) {
	t.Parallel()
	relay, _, err := newApp("bridge", waybill.NewRegistry("shop")).root.Find([]string{"relay"})
	if err != nil {
		t.Fatal(err)
	}
	if help := relay.Flag("max-wait").Usage; !strings.Contains(help, "lower for flows that expire") {
		t.Errorf("the help omits the lower default: %s", help)
	}
}

func TestErrorsNameTheLine(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		path := b.file("wrong.yaml", "receivers:\n- key: a\n  lease: 60\n  http: 'http://127.0.0.1:9'\n")
		b.receivers = path
		got := b.run("status")
		lines := strings.Split(strings.TrimSpace(got.err), "\n")
		if got.status != 1 || len(lines) != 2 || !strings.HasPrefix(lines[0], "bridge: "+path+":2: ") || !strings.HasPrefix(lines[1], "bridge: "+path+":3: ") {
			t.Errorf("exit status %d, error:\n%s", got.status, got.err)
		}
	})
}

// This test is not parallel, because all tests share the environment.
func TestFlagsWinOverEnvironment(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		store, receivers := b.store, b.receivers
		b.store, b.receivers, b.backend = "", "", ""
		t.Setenv("WAYBILL_RECEIVERS", receivers)
		t.Setenv("DATABASE_URL", store)
		if got := b.succeeds("lanes").out; !strings.Contains(got, "mail") {
			t.Errorf("lanes with DATABASE_URL and WAYBILL_RECEIVERS = %s", got)
		}
		t.Setenv("WAYBILL_STORE", "oracle://ann:secret@db/app")
		b.fails(1, []string{"WAYBILL_STORE: unknown scheme oracle"}, "status")
		b.succeeds("status", "--store", store)
		os.Unsetenv("WAYBILL_STORE")
		t.Setenv("WAYBILL_BATCH_SIZE", "sevensecret")
		b.fails(2, []string{"the value of WAYBILL_BATCH_SIZE is not valid for --batch-size"}, "relay")
	})
}

// Every command has a description, and an example with the name of the program.
func TestHelp(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		root := newApp("shop", b.registry()).root
		for _, cmd := range append(root.Commands(), root) {
			if cmd.Short == "" || !strings.Contains(cmd.Example, "shop") || strings.Contains(cmd.Example, "bridge") {
				t.Errorf("%s: short description %q, example %q", cmd.CommandPath(), cmd.Short, cmd.Example)
			}
			cmd.Flags().VisitAll(func(flag *pflag.Flag) {
				if flag.Usage == "" {
					t.Errorf("%s --%s has no description", cmd.CommandPath(), flag.Name)
				}
			})
		}
		worker := newWorker("worker", b.registry()).root
		if !strings.HasPrefix(worker.Example, "  worker\n  worker --slots") {
			t.Errorf("example of the program worker: %s", worker.Example)
		}
	})
}

func TestVersion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		if got := b.succeeds("version").out; !strings.HasPrefix(got, "version ") ||
			!strings.Contains(got, runtime.GOOS) || !strings.Contains(got, "v"+buildinfo.Release) {
			t.Errorf("bridge version prints %q", got)
		}
		var info buildinfo.Info
		b.program = func(reg *waybill.Registry) *app { return newWorker("worker", reg) }
		if err := json.Unmarshal([]byte(b.succeeds("version", "--json").out), &info); err != nil || info != buildinfo.Read() {
			t.Errorf("worker version prints %+v, %v", info, err)
		}
	})
}
