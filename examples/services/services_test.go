//go:build system || soak

// Package services_test runs the two programs of this folder.
package services_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestReceipts(t *testing.T) {
	programs := t.TempDir()
	if out, err := exec.Command("go", "build", "-o", programs, "./api", "./worker").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	env := append(os.Environ(), "DATABASE_URL="+services.Postgres(t))
	start := func(name string, args ...string) *process.Process {
		t.Helper()
		cmd := exec.Command(filepath.Join(programs, name), args...)
		cmd.Env = env
		p, err := process.Start(cmd)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(p.Kill)
		return p
	}
	ends := func(p *process.Process) {
		t.Helper()
		if !p.Wait(time.Minute) || p.Status() != 0 {
			t.Fatalf("the program has failed: %s", p.Log())
		}
	}
	logs := func(p *process.Process, text string) {
		t.Helper()
		poll.Until(t, text, func() bool { return strings.Contains(p.Log(), text) })
	}

	worker := start("worker")
	logs(worker, "relay started")
	ends(start("api", "ada@example.com"))
	logs(worker, "to=ada@example.com")
	worker.Signal(syscall.SIGTERM)
	ends(worker)

	ends(start("api", "bob@example.com"))
	worker = start("worker")
	logs(worker, "to=bob@example.com")
	if n := strings.Count(worker.Log(), "receipt sent"); n != 1 {
		t.Errorf("%d receipts after the restart, want 1", n)
	}
}
