//go:build system || soak

// Package targets_test runs the Makefile's test targets on a small module whose tests fail.
package targets_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

const failingTests = `
func TestBad(t *testing.T) {
	println("redis: 2060/01/01 00:00:00 noise\nasynq: pid=1 noise\n[mysql] 2060/01/01 noise")
	t.Run("a case", func(t *testing.T) { t.Fail() })
}
func TestBadge(t *testing.T) { println("an innocent test ran") }
func TestWorse(t *testing.T) { t.Fail() }
`

func TestFailingRunEndsWithACommandThatRepeatsIt(t *testing.T) {
	t.Parallel()
	const names = "FAILED ./p\n    TestBad\n    TestBad/a_case\n    TestWorse\n"
	for name, c := range map[string]struct{ command, source, want string }{
		"test":        {"make test PKG=./p", failingTests, names},
		"test-system": {"make test-system", failingTests, names},
		"test-mysql":  {"make test-mysql PKG=./p", failingTests, names},
		"race":        {"make race PKG=./p", failingTests, names},
		"race-all":    {"make race-all", failingTests, names},
		"sqlmodule":   {"make sqlmodule", failingTests, names},
		"quotes":      {`make test PKG=./p ARGS="-skip 'Worse\$\$|None'"`, failingTests, "FAILED ./p\n    TestBad\n    TestBad/a_case\n"},
		"build":       {"make test PKG=./p", "var _ testing.Missing", "FAILED ./p (does not build)\n"},
		"panic":       {"make test PKG=./p", "func TestA(*testing.T) { panic(1) }", "FAILED ./p (panic)\n    TestA\n"},
		"goroutine":   {"make test PKG=./p", "func TestA(*testing.T) { go panic(1); select {} }", "FAILED ./p (panic)\n"},
		"timeout":     {"make test PKG=./p ARGS='-timeout 2s'", "func TestA(*testing.T) { select {} }", "FAILED ./p (timeout)\n    TestA\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := newRepository(t, c.source)
			ending := regexp.MustCompile(regexp.QuoteMeta(c.want) + "  (make " + strings.Fields(c.command)[1] + " .*)\n$")
			out := outputOfFailure(t, dir, c.command)
			found := ending.FindStringSubmatch(out)
			if found == nil || strings.Contains(out, "noise") {
				t.Fatalf("want no logs of libraries, and the ending %q:\n%s", ending, out)
			}
			if out = outputOfFailure(t, dir, found[1]); !strings.HasSuffix(out, found[0]) || strings.Contains(out, "innocent") {
				t.Errorf("%s does not repeat exactly the failed tests:\n%s", found[1], out)
			}
		})
	}
}

func TestSoakRunsBothHalvesAndFailsIfEitherDoes(t *testing.T) {
	t.Parallel()
	dir := newRepository(t, "")
	for _, failing := range []string{"race-all", "soak-long"} {
		out := outputOfFailure(t, dir, `echo 'echo ran $2; [ $2 != `+failing+` ]' >half.sh && make soak MAKE='sh half.sh'`)
		if !strings.Contains(out, "ran race-all") || !strings.Contains(out, "ran soak-long") {
			t.Errorf("with a failure in %s, only this ran:\n%s", failing, out)
		}
	}
}

// newRepository returns a folder with the real Makefile, no servers, and a package p in each of two modules.
func newRepository(t *testing.T, tests string) string {
	t.Helper()
	files := map[string]string{"internal/test/services/services.sh": "#!/bin/sh\n[ $1 != cpu ] || echo 0\n"}
	for _, module := range []string{".", "internal/test/sqlmodule"} {
		files[module+"/go.mod"] = "module example.com/shop\n"
		files[module+"/p/p_test.go"] = "//go:build system || !soak\n\npackage p\nimport \"testing\"\n" + tests
	}
	for _, name := range []string{"Makefile", "internal/test/totals.sh", "internal/test/select.sh"} {
		text, err := os.ReadFile("../../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = string(text)
	}
	dir := t.TempDir()
	// A process that another test starts meanwhile would inherit the open script, which then couldn't be executed.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o700)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// ofOuterRun matches the variables of the make that runs this test.
var ofOuterRun = regexp.MustCompile(`^(MAKE\w*|MFLAGS|PKG|RUN|ARGS|GOFLAGS|WAYBILL_\w*)=`)

func outputOfFailure(t *testing.T, dir, command string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", command)
	cmd.Dir, cmd.WaitDelay = dir, 10*time.Second
	// With the race detector, Go would first compile the standard library again.
	cmd.Env = append(slices.DeleteFunc(os.Environ(), ofOuterRun.MatchString), "MAKEFLAGS=RACE=-count=1")
	out, err := cmd.Output()
	if err == nil {
		t.Fatalf("%s has succeeded:\n%s", command, out)
	}
	return string(out)
}
