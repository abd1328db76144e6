//go:build system || soak

package main

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// TestMain also runs the example, in processes that the test starts.
func TestMain(m *testing.M) {
	if os.Getenv("RUN_EXAMPLE") != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

func TestReceipts(t *testing.T) {
	t.Parallel()
	env := append(os.Environ(), "RUN_EXAMPLE=1", "DATABASE_URL="+services.Postgres(t), "REDIS_URL="+services.OwnRedis(t).URL)
	finish := func(args ...string) {
		t.Helper()
		if out, err := command(env, args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args[0], err, out)
		}
	}
	finish("migrate")
	start(t, env, "relay")
	worker := start(t, env, "worker")
	for range 3 {
		finish("order", "ada@example.com")
	}
	poll.Until(t, "three receipts", func() bool { return worker.count("receipt sent") == 3 })
}

func command(env []string, args ...string) *exec.Cmd {
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = env
	return cmd
}

// output is the output of a process.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(line)
}

func (o *output) count(part string) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return strings.Count(o.text.String(), part)
}

// start starts the example and stops it at the end of the test.
func start(t *testing.T, env []string, role string) *output {
	t.Helper()
	out := &output{}
	cmd := command(env, role)
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Error(err)
		}
		if err := cmd.Wait(); err != nil || t.Failed() {
			t.Errorf("%s: %v\n%s", role, err, out.text.String())
		}
	})
	return out
}
