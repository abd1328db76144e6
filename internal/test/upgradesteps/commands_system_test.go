//go:build system || soak

package upgradesteps

import (
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/release"
	"github.com/waybill-go/waybill/internal/test/services"
)

// A commandLine is a command from the last release's manual, before and after the upgrade steps.
type commandLine struct{ page, old, upgraded string }

var (
	codeBlock   = regexp.MustCompile("(?ms)^```(?:console|sh)?\n.*?^```$|^(?:    [^\n]*\n)+")
	inCodeBlock = regexp.MustCompile(`(?m)(?:^ *(?:\$ )?(?:\./)?|; do |\$\()((?:bridge|worker) [^#|&>;)\n\x60]*)(?:$|[#|&>;)])`)
	inProse     = regexp.MustCompile("`((?:bridge|worker)\\s[^`#|&>]*)`")
	inUnit      = regexp.MustCompile(`(?m)^ExecStart=\S*/(.*)`)
	inCrontab   = regexp.MustCompile(`exec \S*/(bridge [^>\n]*)`)
	inManifest  = regexp.MustCompile(`(?:command: \[|test: \[CMD, )((?:bridge|worker), .*)\]`)

	// asBridge rewrites the calls of programs that get bridge's commands from cli.Main, and fills in a loop's variable.
	asBridge = strings.NewReplacer("bin/shopctl ", "bridge ", "go run . ", "bridge ", "$n;", "0;")
)

// commandLines returns the distinct commands of the manual and of the files in deploy.
func (b *testBundle) commandLines(t *testing.T) (lines []commandLine) {
	t.Helper()
	pages := map[string]string{} // by line
	collect := func(page, text string, command *regexp.Regexp) {
		for _, found := range command.FindAllStringSubmatch(text, -1) {
			pages[strings.Join(strings.Fields(found[1]), " ")] = page
		}
	}
	for page, text := range b.pages {
		collect(page, asBridge.Replace(strings.Join(codeBlock.FindAllString(text, -1), "\n")), inCodeBlock)
		collect(page, text, inProse)
	}
	for unit, text := range filesIn(t, b.old, "deploy", ".service") {
		collect(unit, strings.ReplaceAll(text, "%i", "default"), inUnit)
	}
	for crontab, text := range filesIn(t, b.old, "deploy", ".cron") {
		collect(crontab, text, inCrontab)
	}
	for manifest, text := range filesIn(t, b.old, "deploy", ".yaml") {
		for _, found := range inManifest.FindAllStringSubmatch(text, -1) {
			pages[strings.ReplaceAll(found[1], ", ", " ")] = manifest
		}
	}
	for _, line := range slices.Sorted(maps.Keys(pages)) {
		lines = append(lines, commandLine{pages[line], line, b.steps.apply(line)})
	}
	return lines
}

// runCommands runs each line with the checkout, in its own copy of a small shop. Some lines can't succeed there, because
// they name an id that the shop lacks, or are only the start of a command. The last release says which
// those are, so a line that fails has to fail in the same way with that release.
func (b *testBundle) runCommands(t *testing.T, lines []commandLine) {
	redis := services.OwnRedis(t).URL
	old := installation{programs: build(t, release.Last), shop: t.TempDir(), redis: redis}
	check(t, os.CopyFS(old.shop, os.DirFS("testdata")))
	old.mustRun(t, "bridge migrate")
	for range 7 { // the manual shows batch 7 and event 42
		old.mustRun(t, "bridge fire --file photos.jsonl --then import.done")
	}
	old.mustRun(t, "bridge fire --file orders.jsonl")
	old.mustRun(t, "bridge relay --once --backend local:")
	const outboxes = "internal/test/upgradesteps/testdata/outboxes"
	old.programs["outboxes"] = release.Build(t, release.Last, outboxes, outboxes)
	old.mustRun(t, "outboxes redis://localhost amqp://localhost") // run replaces the addresses

	current := installation{programs: build(t, release.Checkout), shop: old.copy(t).shop, redis: redis}
	write(t, current.shop, "receivers.yaml", b.steps.applyToReceivers(read(t, old.shop, "receivers.yaml")))
	current.mustRun(t, "bridge migrate")

	var tried, succeeded atomic.Int64
	t.Run("each", func(t *testing.T) {
		for _, line := range lines {
			t.Run(line.old, func(t *testing.T) {
				t.Parallel()
				tried.Add(1)
				now := current.copy(t).run(t, line.upgraded)
				if now.status == 0 {
					succeeded.Add(1)
					return
				}
				was := old.copy(t).run(t, line.old)
				t.Logf("the last release exits with status %d: %s", was.status, was.log)
				if now.status != was.status || unknown.FindString(now.log) != unknown.FindString(was.log) {
					t.Errorf("%s: `%s` exits with status %d: %s%s", line.page, line.upgraded, now.status, now.log, advice)
				}
			})
		}
	})
	// If the shop were broken, both releases would agree on failing.
	if n := int(succeeded.Load()); int(tried.Load()) == len(lines) && n <= len(lines)*2/3 {
		t.Errorf("only %d of %d command lines succeed: run the test with -v, and add what they need to testdata", n, len(lines))
	}
}

// unknown tells a removed name from the other usage errors, which have the same exit status.
var unknown = regexp.MustCompile(`unknown (shorthand flag|flag|command)`)

// An installation is the programs of one release, with a folder that has their files and an SQLite store.
type installation struct {
	programs    map[string]string // paths by name
	shop, redis string
}

func build(t *testing.T, commit string) map[string]string {
	return map[string]string{"bridge": release.Build(t, commit, "cmd/bridge"), "worker": release.Build(t, commit, "cmd/worker")}
}

func (in installation) copy(t *testing.T) installation {
	t.Helper()
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS(in.shop)))
	in.shop = dir
	return in
}

type result struct {
	status int
	log    string
}

func (in installation) mustRun(t *testing.T, line string) {
	t.Helper()
	if got := in.run(t, line); got.status != 0 {
		t.Fatalf("set up the shop: `%s` exits with status %d: %s%s", line, got.status, got.log, advice)
	}
}

var (
	word          = regexp.MustCompile(`'[^']*'|"[^"]*"|[^\s=]+=|\S+`)
	needsPostgres = regexp.MustCompile(`river:|postgres|DATABASE_URL|migrate --print`)
	hostAndPort   = regexp.MustCompile(`^\S*:\d+$`)
)

// run runs a line without a shell. The manual's addresses and paths could exist on this machine, so it replaces them
// with the test's own, and doesn't pass on the environment.
func (in installation) run(t *testing.T, line string) result {
	t.Helper()
	store := "sqlite:shop.db"
	if needsPostgres.MatchString(line) {
		store = services.Postgres(t)
	}
	env := []string{
		"PATH=" + os.Getenv("PATH"), "TMPDIR=" + t.TempDir(),
		"WAYBILL_STORE=" + store, "WAYBILL_BACKEND=" + in.redis, "WAYBILL_RECEIVERS=receivers.yaml",
	}
	var args []string
	for _, arg := range word.FindAllString(line, -1) {
		arg = in.own(t, strings.Trim(arg, `'"`), store)
		if last := len(args) - 1; last >= 0 && strings.HasSuffix(args[last], "=") {
			args[last] += arg
		} else {
			args = append(args, arg)
		}
	}
	if slices.Contains(args, "ui") {
		env = append(env, "WAYBILL_UI="+freeAddress(t)) // instead of the default port
	}
	if strings.Contains(line, "river:") && !slices.Contains(args, "migrate") {
		if got := in.execute(t, env, "bridge", "migrate", "--backend", "river:"); got.status != 0 {
			return got
		}
	}
	if slices.Contains(args, "retry") && slices.Contains(args, "--wait") { // it waits until a worker has run the delivery
		in.start(t, env, "bridge", "run", "--backend", "local:")
	}
	return in.execute(t, env, args...)
}

// own returns what the test uses in place of an argument. It goes by the shape of the value, so that it also works for
// a flag that has been renamed.
func (in installation) own(t *testing.T, arg, store string) string {
	t.Helper()
	scheme, _, isURL := strings.Cut(arg, "://")
	switch {
	case isURL && scheme == "redis":
		return in.redis
	case isURL && scheme == "amqp":
		return services.RabbitMQ(t)
	case isURL && scheme == "postgres", strings.HasSuffix(arg, "DATABASE_URL"):
		return store
	case isURL && (scheme == "http" || scheme == "https"):
		return "http://" + freeAddress(t) + "/" + path.Base(arg)
	case hostAndPort.MatchString(arg):
		return freeAddress(t)
	case isURL, strings.ContainsAny(arg, "$~"), strings.Contains(arg, ":/"), !filepath.IsLocal(arg):
		t.Fatalf("the test doesn't have a stand-in for %q: add one to installation.own", arg)
	}
	return arg
}

func freeAddress(t *testing.T) string {
	t.Helper()
	address, err := loopback.Reserve()
	check(t, err)
	return address
}

// serving matches what a command logs once it is up. Such a command would run forever, so the test then stops it.
var serving = regexp.MustCompile(`(relay|worker) started|the dashboard is at`)

const commandTimeout = time.Minute

func (in installation) start(t *testing.T, env []string, args ...string) *process.Process {
	t.Helper()
	cmd := exec.Command(in.programs[args[0]], args[1:]...)
	cmd.Dir, cmd.Env = in.shop, env
	p, err := process.Start(cmd)
	check(t, err)
	t.Cleanup(p.Kill)
	return p
}

func (in installation) execute(t *testing.T, env []string, args ...string) result {
	t.Helper()
	p := in.start(t, env, args...)
	watches, once := slices.Contains(args, "--watch"), slices.Contains(args, "--once")
	stopped := false
	for end := time.Now().Add(commandTimeout); !p.Wait(10 * time.Millisecond); {
		if time.Now().After(end) {
			t.Fatalf("%q is still running after %s: %s", args, commandTimeout, p.Log())
		}
		if !stopped && !once && (serving.MatchString(p.Log()) || watches && p.Output() != "") {
			p.Signal(syscall.SIGTERM)
			stopped = true
		}
	}
	return result{p.Status(), p.Log()}
}
