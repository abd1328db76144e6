//go:build system || soak

package postgres

import (
	"context"
	"net/url"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/store"
)

// A relay's machine loses its network inside a transaction, so the server does not see an
// end. It must not lock the rows for longer than a call may take.
func TestAnAbandonedTransactionUnlocksItsRows(t *testing.T) {
	t.Parallel()
	b := setup(t, 2)
	b.fire(3)
	address, err := url.Parse(b.pool.Config().ConnString())
	if err != nil {
		t.Fatal(err)
	}
	proxy := fault.NewProxy(t, address.Host)
	defer proxy.Cut() // otherwise the pool waits for its connection
	address.Host = proxy.Addr()
	lost := b.open(newPool(t, address.String(), 1), Options{Timeout: 500 * time.Millisecond})
	if err := lost.Transaction(t.Context(), "", func(_ context.Context, _ any, in store.Store) error {
		if n := len(claimIn(t, in, 100, "mail")); n != 3 || unlocked(t, b.pool) != 3 {
			t.Errorf("claimed %d rows and left %d unlocked, want 3 and 3", n, unlocked(t, b.pool))
		}
		proxy.Hold()
		return nil
	}); err == nil {
		t.Error("committed without a network")
	}
	b.until("the rows are unlocked", func() bool { return unlocked(t, b.pool) == 6 })
	if n := len(b.claim(100, "mail")); n != 3 {
		t.Errorf("another relay claimed %d rows, want 3", n)
	}
}
