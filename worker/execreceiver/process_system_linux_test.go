//go:build system || soak

package execreceiver_test

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// TestProgramCannotReadTheEnvironmentOfTheWorker runs itself as a worker that has a password in
// its environment.
func TestProgramCannotReadTheEnvironmentOfTheWorker(t *testing.T) {
	t.Parallel()
	const script = `cat /proc/$PPID/environ`
	if os.Getenv("WAYBILL_STORE") != "" {
		if text, err := exec.Command("sh", "-c", script).Output(); !strings.Contains(string(text), "topsecret") {
			t.Errorf("before the first run, a program reads %q, %v: want the password", text, err)
		}
		if d := delivery(); run(t, shell(t, script+` >&2; exit 1`), d) == nil || !strings.Contains(d.Answer, "Permission denied") {
			t.Errorf("the program reads the environment: %s", d.Answer)
		}
		if err := run(t, shell(t, `grep -q test.count /proc/$PPID/cmdline`), delivery()); err != nil {
			t.Errorf("the program cannot read the arguments, so the manual's warning is wrong: %v", err)
		}
		return
	}
	worker := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.count=1")
	worker.Env = []string{"PATH=" + os.Getenv("PATH"), "WAYBILL_STORE=postgres://app:topsecret@db/app"}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		runtime.LockOSThread() // the thread ends with this goroutine, because it loses capabilities
		dropCapabilities()
		if output, err := worker.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, output)
		}
	}()
	<-ended
}

// dropCapabilities takes from root what it does not have in most containers, and what lets
// it read every process.
func dropCapabilities() {
	const sysPtrace, sysAdmin, perfmon = 19, 21, 38
	for _, capability := range []uintptr{sysPtrace, sysAdmin, perfmon} {
		_, _, _ = syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_CAPBSET_DROP, capability, 0)
	}
}
