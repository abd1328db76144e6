// Package poll waits for conditions in tests.
package poll

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

// timeout is long enough for the start of a server on a busy machine.
const timeout = 2 * time.Minute

// Until returns when the condition is true. After two minutes it fails the test. what describes
// the condition.
func Until(t testing.TB, what string, condition func() bool) {
	t.Helper()
	simulated := bubble.Inside(t)
	if simulated { // other goroutines finish their current steps, so that the test does not race with them
		bubble.Tick()
		defer bubble.Tick()
	}
	began, maxWait := time.Now(), 20*time.Millisecond
	for wait := time.Millisecond; !condition(); wait = min(2*wait, maxWait) {
		if time.Since(began) > timeout {
			t.Fatalf("waited %s for: %s", timeout, what)
		}
		time.Sleep(wait)
		if simulated { // a simulated minute then costs 70 checks instead of 3,000
			maxWait = max(maxWait, time.Since(began)/10)
		}
	}
}
