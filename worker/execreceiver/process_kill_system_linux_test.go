//go:build system || soak

package execreceiver_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/waybill-go/waybill/worker/execreceiver"
)

// The test runs itself as a worker. The first action of each command is to kill that worker, which has often not
// returned from the start of the command by then.
func TestCommandEndsWithItsWorker(t *testing.T) {
	t.Parallel()
	if dir := os.Getenv("WORKER_DIR"); dir != "" {
		size, _ := strconv.Atoi(os.Getenv("WORKER_PAYLOAD"))
		d := delivery()
		d.Event.Payload = bytes.Repeat([]byte("x"), size)
		const script = `echo $$ >leader; kill -KILL $PPID; wc -c >size; exec sleep 600`
		t.Fatal(run(t, execreceiver.Config{Command: []string{"sh", "-c", script}, Dir: dir}, d))
	}
	for i := range 20 {
		dir, size := t.TempDir(), strconv.Itoa([]int{10, 3 << 20}[i%2])
		worker := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		worker.Env = append(os.Environ(), "WORKER_DIR="+dir, "WORKER_PAYLOAD="+size, "GOMAXPROCS=1")
		if output, _ := worker.CombinedOutput(); worker.ProcessState.ExitCode() != -1 {
			t.Fatalf("the worker was not killed: %s", output)
		}
		pid, _ := strconv.Atoi(strings.TrimSpace(read(t, dir, "leader")))
		t.Cleanup(func() {
			if t.Failed() {
				_ = syscall.Kill(-pid, syscall.SIGKILL)
			}
		})
		until(t, "the command ends", func() bool { // its processes are children of the test now
			_, err := syscall.Wait4(-pid, nil, syscall.WNOHANG, nil)
			return err == syscall.ECHILD
		})
		if got, _ := os.ReadFile(filepath.Join(dir, "size")); len(got) > 0 && strings.TrimSpace(string(got)) != size {
			t.Fatalf("the command has read %s bytes of %s", bytes.TrimSpace(got), size)
		}
	}
}

// A process that has left the group survives the worker. It must not take a part of the payload for all of it.
func TestPayloadIsWholeAfterTheWorkerIsKilled(t *testing.T) {
	t.Parallel()
	if dir := os.Getenv("WORKER_DIR"); dir != "" {
		size, _ := strconv.Atoi(os.Getenv("WORKER_PAYLOAD"))
		d := delivery()
		d.Event.Payload = bytes.Repeat([]byte("x"), size)
		const script = `setsid sh -c "kill -KILL $PPID; until [ -e killed ]; do sleep 0.01; done; wc -c </dev/stdin >size"; exit`
		t.Fatal(run(t, execreceiver.Config{Command: []string{"sh", "-c", script}, Dir: dir}, d))
	}
	for _, size := range []string{"0", "200000", "3000000"} {
		dir := t.TempDir()
		worker := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		worker.Env = append(os.Environ(), "WORKER_DIR="+dir, "WORKER_PAYLOAD="+size)
		_ = worker.Run()
		if err := os.WriteFile(filepath.Join(dir, "killed"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		until(t, "the process has read the payload", func() bool { return exists(dir, "size") })
		if got := strings.TrimSpace(read(t, dir, "size")); got != size {
			t.Errorf("the process has read %s bytes of %s", got, size)
		}
	}
}

// Scripts test for a pipe to learn whether they have input.
func TestStandardInputIsAPipe(t *testing.T) {
	t.Parallel()
	if err := run(t, shell(t, `test -p /dev/stdin`), delivery()); err != nil {
		t.Error(err)
	}
}
