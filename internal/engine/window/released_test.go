package window_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/window"
)

// Other receivers would otherwise wait behind a full window of messages that workers only release.
func TestWindowShrinksWhileWorkersRelease(t *testing.T) {
	t.Parallel()
	now := time.Now()
	w := window.New(now, window.Rules{Lease: time.Hour})
	for _, want := range []int{100, 50, 32, 32} {
		w.Sent(now, []waybill.Message{{DeliveryID: 1, ClaimedAt: now}})
		w.Look(now, []waybill.Row{{Message: waybill.Message{DeliveryID: 1}, Status: waybill.Pending}})
		if w.Size() != want {
			t.Fatalf("the window has %d messages, want %d", w.Size(), want)
		}
	}
}
