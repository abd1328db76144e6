//go:build unix

package execreceiver_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill/worker/execreceiver"
)

func TestKillDelayFollowsTheLease(t *testing.T) {
	t.Parallel()
	for lease, want := range map[time.Duration]time.Duration{4 * time.Second: 200 * time.Millisecond, time.Hour: time.Second} {
		if got := execreceiver.KillDelay(lease); got != want {
			t.Errorf("with a lease of %s: got %s, want %s", lease, got, want)
		}
	}
}
