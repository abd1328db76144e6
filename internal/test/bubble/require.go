package bubble

import (
	"sync"
	"testing"
	"time"
)

var exempted sync.Map // by the name of the test

// Require fails a test of `make test` that runs on the wall clock. The fixtures for servers and stores call it.
func Require(t testing.TB) {
	t.Helper()
	_, isBenchmark := t.(*testing.B)
	_, isExempt := exempted.Load(t.Name())
	now := time.Now()
	isSimulated := now == now.Round(0) // only the wall clock has a monotonic reading, which Round removes
	if !isSimulated && !isBenchmark && !isExempt && !systemTests {
		t.Fatal("the test would depend on the speed of the machine: use bubble.Test, or the build tag system (CONTRIBUTING.md)")
	}
}

// WallClock exempts a test from [Require]. The test may check only what holds after any delay.
func WallClock(t testing.TB) { exempted.Store(t.Name(), true) }
