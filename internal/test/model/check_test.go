//go:build system || soak

package model_test

import (
	"context"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// TestModel checks the model with all guards, and weakens some of them. `make model` and
// `make soak` weaken each one.
func TestModel(t *testing.T) {
	t.Parallel()
	check(t, "brief")
}

func check(t *testing.T, form string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, "./check.sh", form)
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) } // it deletes its files
	command.WaitDelay = 10 * time.Second
	out, err := command.CombinedOutput()
	t.Logf("check.sh printed:\n%s", out)
	if err != nil {
		t.Fatalf("check.sh: %v", err)
	}
}
