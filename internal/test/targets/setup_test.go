//go:build system || soak

package targets_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"
)

const fakeServices = `#!/bin/sh
case $1 in
cpu) echo 0 ;;
up) echo "export WAYBILL_TEST_POSTGRES=${WAYBILL_SERVICES_DIR:-first}" ;;
esac
`

// newRepository returns a folder with the real Makefile, no servers, and a package p in each of two modules.
func newRepository(t *testing.T, tests string) string {
	t.Helper()
	files := map[string]string{"internal/test/services/services.sh": fakeServices}
	for _, module := range []string{".", "internal/test/sqlmodule"} {
		files[module+"/go.mod"] = "module example.com/shop\n"
		files[module+"/p/p_test.go"] = "//go:build system || !matrix\n\npackage p\nimport \"testing\"\n" + tests
	}
	dir := t.TempDir()
	write(t, dir, files)
	copyFiles(t, dir, "Makefile", ".ci/run", "internal/test/*.sh")
	return dir
}

// copyFiles copies files of the real repository.
func copyFiles(t *testing.T, dir string, patterns ...string) {
	t.Helper()
	const root = "../../../"
	for _, pattern := range patterns {
		paths, _ := filepath.Glob(root + pattern) // the patterns are valid
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			write(t, dir, map[string]string{path[len(root):]: string(text)})
		}
	}
}

func write(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	// A process that another test starts meanwhile would inherit the open script, which then couldn't be executed.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o700)); err != nil {
			t.Fatal(err)
		}
	}
}

// ofOuterRun matches the variables of the make that runs this test.
var ofOuterRun = regexp.MustCompile(`^(MAKE\w*|MFLAGS|CI|SHORT|REPEATS|SETS|JOBS|LONGER|PKG|RUN|ARGS|GOFLAGS|WAYBILL_\w*)=`)

func outputOfFailure(t *testing.T, dir, command string) string {
	t.Helper()
	out, err := output(t, dir, command)
	if err == nil {
		t.Fatalf("%s has succeeded:\n%s", command, out)
	}
	return out
}

func output(t *testing.T, dir, command string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", command)
	cmd.Dir, cmd.WaitDelay = dir, 10*time.Second
	// With the race detector, Go would first compile the standard library again.
	cmd.Env = append(slices.DeleteFunc(os.Environ(), ofOuterRun.MatchString), "MAKEFLAGS=RACE=-count=1")
	out, err := cmd.Output()
	return string(out), err
}
