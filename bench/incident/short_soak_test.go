//go:build soak

package main

import (
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// TestMain also runs the relays and workers, which are processes of the test binary.
func TestMain(m *testing.M) {
	if status, ok := runAsChild(); ok {
		os.Exit(status)
	}
	goleak.VerifyTestMain(m)
}

// short is a burst of a few seconds. Runs are long, so that a busy machine changes little.
var short = burst{
	Queue: "asynq", Fault: noFault, Rows: 700, Lease: 3 * time.Second,
	Slots: 16, Run: 100 * time.Millisecond, Outage: 4 * time.Second,
}

func mustRun(t *testing.T, b burst) result {
	t.Helper()
	r, err := runBurst(t.Context(), b)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s\n%s\n%v", b.describe(), r.describe(), r.Stale)
	return r
}

func TestLeasesExpireWithoutTheWindow(t *testing.T) {
	t.Parallel()
	b := short
	b.NoWindow = true
	if r := mustRun(t, b); r.stale() == 0 || r.deepest < r.Rows/2 || r.Sent <= r.Rows {
		t.Errorf("%d stale messages, %d in the queue and %d sent", r.stale(), r.deepest, r.Sent)
	}
}

func TestNoStaleMessagesWithTheWindow(t *testing.T) {
	t.Parallel()
	for _, fault := range faults {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			b := short
			b.Fault = fault
			if r := mustRun(t, b); r.stale() > 0 || r.deepest > r.Rows*2/3 {
				t.Errorf("%d stale messages and %d in the queue", r.stale(), r.deepest)
			}
		})
	}
}
