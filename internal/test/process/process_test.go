//go:build system || soak

package process

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/waybill-go/waybill/internal/test/poll"
)

// asParent is a variable that makes the test binary start another program and wait for it.
const asParent = "PROCESS_TEST_PARENT"

func TestMain(m *testing.M) {
	if os.Getenv(asParent) != "" {
		child, err := Start(exec.Command("sleep", "60"))
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		fmt.Println(child.PID())
		<-child.Ended()
		return
	}
	goleak.VerifyTestMain(m)
}

func start(t *testing.T, cmd *exec.Cmd) *Process {
	t.Helper()
	p, err := Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return p
}

func TestProgramThatEnds(t *testing.T) {
	t.Parallel()
	p := start(t, exec.Command("sh", "-c", "echo output; echo log >&2; exit 3"))
	if !p.Wait(time.Minute) || p.Running() || p.Status() != 3 || p.Output() != "output\n" || p.Log() != "log\n" {
		t.Errorf("running %t, status %d, output %q, log %q", p.Running(), p.Status(), p.Output(), p.Log())
	}
	p.Signal(syscall.SIGTERM) // has no effect
	if _, err := Start(exec.Command("/no/such/program")); err == nil {
		t.Error("a program that does not exist was started")
	}
}

func TestKillEndsChildren(t *testing.T) {
	t.Parallel()
	p := start(t, exec.Command("sh", "-c", "sleep 60 & echo $!; wait"))
	child := printedPID(t, p)
	if p.Wait(time.Millisecond) {
		t.Error("the program has ended by itself")
	}
	p.Kill()
	if p.Running() || alive(child) || p.Status() != -1 {
		t.Errorf("after the kill the program runs: %t, its child: %t, status %d", p.Running(), alive(child), p.Status())
	}
}

// A killed test cannot stop its servers itself.
func TestProgramEndsWithParent(t *testing.T) {
	t.Parallel()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), asParent+"=yes")
	parent := start(t, cmd)
	child := printedPID(t, parent)
	_ = syscall.Kill(parent.PID(), syscall.SIGKILL) // Kill would end the child as well
	poll.Until(t, "the end of the child", func() bool { return !alive(child) })
}

func printedPID(t *testing.T, p *Process) int {
	t.Helper()
	poll.Until(t, "a process id", func() bool { return strings.HasSuffix(p.Output(), "\n") })
	pid, err := strconv.Atoi(strings.TrimSpace(p.Output()))
	if err != nil {
		t.Fatal(err)
	}
	return pid
}
