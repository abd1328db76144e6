//go:build system || soak

package manual_test

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "update the outputs of commands and the chart in lease-sizing.md")

var console = regexp.MustCompile("(?ms)^```console\n\\$ bridge ((?:size|simulate) [^\n]*)\n(.*?)^```$")

// The page about leases shows the output of commands, and the charts that they draw. Run the test with -update to
// change the page and the charts.
func TestLeaseSizing(t *testing.T) {
	t.Parallel()
	const path = docs + "lease-sizing.md"
	dir := t.TempDir()
	page := textOf(t, path)
	printed := console.ReplaceAllStringFunc(page, func(block string) string {
		args := console.FindStringSubmatch(block)[1]
		return "```console\n$ bridge " + args + "\n" + outputOf(t, dir, args) + "```"
	})
	check(t, path, page, printed)
	for _, chart := range []string{"lease-sizing.svg", "lease-sizing-outage.svg"} {
		check(t, docs+chart, textOf(t, docs+chart), textOf(t, filepath.Join(dir, chart)))
	}
}

func textOf(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// outputOf returns the output of a command, which can end with | head -N. It ignores the exit status, which can be
// a result.
func outputOf(t *testing.T, dir, args string) string {
	t.Helper()
	if args, lines, found := strings.Cut(args, " | head -"); found {
		n, err := strconv.Atoi(lines)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.SplitAfter(outputOf(t, dir, args), "\n")[:n], "")
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, strings.Fields(args)...)
	cmd.Args[0], cmd.Dir, cmd.Env = "bridge", dir, append(os.Environ(), asBridge+"=yes")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, _ := cmd.Output()
	if stderr.Len() > 0 {
		t.Errorf("bridge %s: %s", args, &stderr)
	}
	return string(out)
}

func check(t *testing.T, path, kept, printed string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, []byte(printed), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if diff := cmp.Diff(kept, printed); diff != "" {
		t.Errorf("%s is out of date: run go test -tags system ./internal/test/manual -update (-page +now):\n%s", path, diff)
	}
}
