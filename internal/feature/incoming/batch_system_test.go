//go:build system || soak

package incoming_test

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// The key function returns only at the end of the test, so each write shows that the relay has released the lock.
func TestFunctionThatHangsLeavesSQLiteToOtherWriters(t *testing.T) {
	t.Parallel()
	b := setup(t, stores.SQLite(t, shop))
	var hangs atomic.Bool
	b.onKey = func(j job) {
		if j.Name == "hangs" {
			hangs.Store(true)
			<-b.Context().Done()
		}
	}
	b.insert("hangs")
	var firing sync.WaitGroup
	firing.Go(b.once)
	poll.Until(t, "the function hangs", hangs.Load)
	b.insert("a1")
	firing.Wait()
	b.once()
	b.wantLeft(0, 1)
	if got := b.state().Error; !strings.Contains(got, "write lock") {
		t.Errorf("the error is %q", got)
	}
}
