//go:build (system || soak) && unix

package execreceiver_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

// endedBy runs a script and ends its context when it has written the file ready. It
// returns how long the run went on after that, and its error.
func endedBy(t *testing.T, dir string, run func(ctx context.Context) error, cause error) (time.Duration, error) {
	t.Helper()
	ctx, cancel := context.WithCancelCause(t.Context())
	done := make(chan error, 1)
	go func() { done <- run(ctx) }()
	bubble.Outside(t, func() { until(t, "the script runs", func() bool { return exists(dir, "ready") }) })
	began := time.Now()
	cancel(cause)
	select {
	case err := <-done:
		return time.Since(began), err
	case <-time.After(20 * time.Second):
		t.Fatal("the run did not return")
		return 0, nil
	}
}

func end(t *testing.T, script string, lease time.Duration, cause error) (dir string, took time.Duration, err error) {
	t.Helper()
	config := shell(t, script)
	d := delivery()
	d.Lease = lease
	took, err = endedBy(t, config.Dir, func(ctx context.Context) error { return runIn(ctx, t, config, d) }, cause)
	return config.Dir, took, err
}

// The simulated clock stands still while the program runs, so SIGKILL cannot come early.
func TestProgramCanCleanUp(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, cause := range []error{waybill.ErrStopping, waybill.ErrTimeout, waybill.ErrLeaseLost} {
			dir, _, err := end(t, `trap 'echo cleaned >cleaned; exit 0' TERM; echo waiting >&2; echo 1 >ready; while :; do sleep 0.01; done`, time.Minute, cause)
			if !errors.Is(err, cause) || !strings.Contains(err.Error(), " (answer ") { // although the exit code is 0
				t.Errorf("the run returned %v, want %v", err, cause)
			}
			if !exists(dir, "cleaned") {
				t.Errorf("%v: the program had no time to clean up", cause)
			}
		}
	})
}

func TestSignalThatEndsAProgram(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		`echo 1 >ready; exec sleep 600`:                                  "signal: terminated",
		`echo 1 >ready; exec yes`:                                        "signal: terminated",
		`trap '' TERM; yes >&2 & echo 1 >ready; exec yes`:                "signal: killed",
		`trap '' TERM; (kill -STOP $$; echo 1 >ready) & exec sleep 600`:  "signal: killed",
		`trap '' TERM; exec <&- >&- 2>&-; echo 1 >ready; exec sleep 600`: "signal: killed",
	} {
		config, d := shell(t, script), delivery()
		d.Event.Payload = make([]byte, 2<<20) // it never reads them
		if want == "signal: killed" {
			d.Lease = time.Second // for a short wait
		}
		run := func(ctx context.Context) error { return runIn(ctx, t, config, d) }
		if _, err := endedBy(t, config.Dir, run, waybill.ErrTimeout); !errors.Is(err, waybill.ErrTimeout) || !strings.HasPrefix(d.Answer, want) {
			t.Errorf("%s: got %.100v and %q, want %q", script, err, d.Answer, want)
		}
	}
}

func TestProgramThatIgnoresSIGTERMIsKilled(t *testing.T) {
	t.Parallel()
	const script = `trap '' TERM; sleep 600 & echo $! >child; echo $$ >leader; echo 1 >ready; wait; sleep 600; sleep 600`
	dir, took, err := end(t, script, 4*time.Second, waybill.ErrTimeout)
	if !errors.Is(err, waybill.ErrTimeout) {
		t.Errorf("the run returned %v", err)
	}
	if took < 200*time.Millisecond {
		t.Errorf("the run took %s to end, want at least a twentieth of the lease", took)
	}
	gone(t, dir, "leader")
	gone(t, dir, "child")
}

func TestFailureKillsTheRemainingProcesses(t *testing.T) {
	t.Parallel()
	for _, prefix := range []string{"", "timeout 6000 "} {
		config := shell(t, prefix+`sh -c 'trap "" TERM; echo $$ >ready; exec sleep 6000' & `+untilReady+`echo no >&2; exit 3`)
		if got, want := errorText(run(t, config, delivery())), "sh exited with code 3 (answer "; !strings.HasPrefix(got, want) {
			t.Errorf("the run returned %q, want %q", got, want)
		}
		gone(t, config.Dir, "ready")
	}
}

// afterExit waits until the script that has started it is gone.
const afterExit = `while kill -0 $$ 2>/dev/null; do sleep 0.01; done; `

const untilReady = `until [ -s ready ]; do sleep 0.01; done; `

func TestRunLastsUntilTheChildrenHaveEnded(t *testing.T) {
	t.Parallel()
	for _, script := range []string{
		`(` + afterExit + `sleep 0.2; echo still open && echo 1 >done) &`,
		`(` + afterExit + `(sleep 0.2; echo 1 >done) &) >/dev/null 2>&1 &`,
		// These children have a process group of their own before the script exits.
		`timeout 600 sh -c "echo 1 >ready; ` + afterExit + `sleep 0.2; echo open && echo 1 >done" & ` + untilReady,
		`exec bash -c 'set -m; (` + afterExit + `sleep 0.2; echo 1 >done) >/dev/null 2>&1 &'`,
		// Each process starts the next one and ends at once.
		`exec bash -c 'set -m; next() { if [ $1 = 0 ]; then echo 1 >done; else next $(($1 - 1)) & fi; }; next 200 >&- 2>&-'`,
	} {
		config, d := shell(t, script), delivery()
		d.Lease = 20 * time.Millisecond // for the shortest killDelay
		if err := run(t, config, d); err != nil || !exists(config.Dir, "done") {
			t.Errorf("%s: the run returned %v, and its child has finished: %t", script, err, exists(config.Dir, "done"))
		}
	}
}

// Only a timeout is final, because a stop or a lost lease says nothing about the child.
func TestRunThatEndsBeforeItsChild(t *testing.T) {
	t.Parallel()
	const script = `timeout 600 sh -c 'trap "" TERM; echo $$ >child; while kill -0 $0 2>/dev/null; do sleep 0.01; done; ` +
		`echo 1 >ready; exec sleep 600' $$ & until [ -s child ]; do sleep 0.01; done`
	for cause, final := range map[error]bool{waybill.ErrTimeout: true, waybill.ErrStopping: false, waybill.ErrLeaseLost: false} {
		dir, _, err := end(t, script, time.Second, cause)
		if !errors.Is(err, cause) || waybill.IsPermanent(err) != final {
			t.Errorf("after %q, the run returned %v, which is permanent: %t", cause, err, waybill.IsPermanent(err))
		}
		if final && !strings.Contains(errorText(err), "its own work is done") {
			t.Errorf("the error doesn't warn against a retry: %v", err)
		}
		gone(t, dir, "child")
	}
}

// The parent of the zombie has left the session and never waits for it, like process 1 of some containers.
func TestZombieDoesNotProlongARun(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux shows zombies in /proc")
	}
	config, d := shell(t, `sh -c 'echo $$ >child; sleep 0.2 & exec setsid sleep 600' >/dev/null 2>&1 &`), delivery()
	config.Timeout = time.Minute
	if err := run(t, config, d); err != nil {
		t.Errorf("the run returned %v", err)
	}
	if err := exitOf("kill", "-KILL", strings.TrimSpace(read(t, config.Dir, "child"))); err != nil {
		t.Error(err)
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// TestProcessThatLeftTheSessionGoesOn and does not delay the end of the run.
func TestProcessThatLeftTheSessionGoesOn(t *testing.T) {
	t.Parallel()
	const script = `setsid sh -c 'echo $$ >child; exec sleep 600' & until [ -s child ]; do sleep 0.01; done; echo 1 >ready; exec sleep 600`
	dir, _, err := end(t, script, 4*time.Second, waybill.ErrStopping)
	if !errors.Is(err, waybill.ErrStopping) {
		t.Errorf("the run returned %v", err)
	}
	pid := strings.TrimSpace(read(t, dir, "child"))
	if err := exitOf("kill", "-KILL", pid); err != nil {
		t.Errorf("the process was killed with the group: %v", err)
	}
}

func TestDaemonCanWriteAfterTheRun(t *testing.T) {
	t.Parallel()
	config, d := shell(t, `setsid sh -c 'until [ -e ended ]; do sleep 0.01; done; `+
		`head -c 1000000 /dev/zero && echo more >&2 && echo 1 >done' &`), delivery()
	d.Lease = 20 * time.Millisecond // for the shortest killDelay
	if err := errors.Join(run(t, config, d), os.WriteFile(filepath.Join(config.Dir, "ended"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	until(t, "the daemon has written its output", func() bool { return exists(config.Dir, "done") })
}

// The changelog recommends this trap.
func TestScriptCanEndItsHelpers(t *testing.T) {
	t.Parallel()
	// Until timeout is asleep, it may not know its child's id, and would then exit without passing the signal on.
	const script = `set -e; timeout 6000 sh -c 'until grep -q ") S " /proc/$PPID/stat; do sleep 0.01; done
			echo $$ >ready; exec sleep 6000' &
		helper=$!; trap 'kill $helper 2>/dev/null || true' EXIT
		` + untilReady + `setsid sh -c 'until [ -e ended ] || [ ! -e ready ]; do sleep 0.01; done; echo 1 >done' &
		`
	for _, program := range []string{"sh", "bash"} {
		for exit, want := range map[string]string{"exit 0": "", "exit 3": program + " exited with code 3"} {
			config := shell(t, script+exit)
			config.Command[0], config.Timeout = program, time.Minute
			if got := errorText(run(t, config, delivery())); got != want {
				t.Errorf("%s, %s: the run returned %q, want %q", program, exit, got, want)
			}
			gone(t, config.Dir, "ready")
			if err := os.WriteFile(filepath.Join(config.Dir, "ended"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			if want == "" { // a failure kills whatever hasn't left the session yet
				until(t, "the daemon has outlived the run", func() bool { return exists(config.Dir, "done") })
			}
		}
	}
}
