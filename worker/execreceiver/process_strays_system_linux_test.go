//go:build system || soak

package execreceiver

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

// These tests are the parent of all orphans, as if they were process 1. This one is not
// parallel, because its minutes are over before other tests have waited for their programs.
func TestStraysAreReapedAfterAMinute(t *testing.T) {
	mine := exec.Command("sh", "-c", "exit 7")
	if err := mine.Start(); err != nil {
		t.Fatal(err)
	}
	// The stray ends after its parent, so that only this process can wait for it.
	const leave = `setsid sh -c 'echo $$ >child; while kill -0 $PPID; do sleep 0.01; done' >/dev/null 2>&1 &
		until [ -s child ]; do sleep 0.01; done`
	dir := t.TempDir()
	run, err := New(Config{Command: []string{"sh", "-c", leave}, Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	if err := run(t.Context(), &waybill.Delivery{Event: &waybill.Event{}}); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(dir + "/child")
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}

	var s strays
	now, exists := time.Now(), func() bool { return syscall.Kill(pid, 0) == nil }
	s.reap(now)
	s.reap(now.Add(59 * time.Second))
	if !exists() {
		t.Error("the program was reaped within a minute, when other code could wait for it")
	}
	for range 2000 { // it can take a moment to end
		now = now.Add(time.Minute)
		if s.reap(now); !exists() {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	if exists() {
		t.Error("the program is still a zombie")
	}
	if err := mine.Wait(); err == nil || err.Error() != "exit status 7" {
		t.Errorf("another program of this process ended with %v, want exit status 7", err)
	}
}
