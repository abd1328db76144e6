package worker

import (
	"fmt"
	"testing"

	"github.com/waybill-go/waybill"
)

// TestSharesOfOldTargetsAreForgotten: each event can have targets of its own.
func TestSharesOfOldTargetsAreForgotten(t *testing.T) {
	t.Parallel()
	all := targets{}
	for i := range 10 * maxIdle {
		all.of(&waybill.Delivery{Receiver: "a", Target: fmt.Sprint(i)}, 10)
	}
	if n := len(all); n > 2*maxIdle {
		t.Errorf("%d shares are remembered, want at most %d", n, 2*maxIdle)
	}
}
