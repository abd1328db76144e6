//go:build system || soak

package subscription_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
)

// This test uses the real clock, because it waits for the server's lock_timeout. In simulated time the client's timeout
// comes first, and the abandoned connection can still hold its locks during the next try.
func TestALockedUniqueKeyDelaysOnlyItsPlaceholder(t *testing.T) {
	t.Parallel()
	b := onPostgres(t)
	crm := b.start(b.crm(targets(func(_ context.Context, j job) ([]waybill.Target, error) {
		return []waybill.Target{{Name: j.Name, UniqueKeys: []string{j.key()}}}, nil
	})))
	b.fire("a1", "b1", "c1")
	tx := b.begin(pgx.ReadCommitted)
	b.fireIn(crm, tx, "b2")
	b.plan(crm)
	b.equal("deliveries and placeholders", []int{len(b.pending("crm")), len(b.placeholders())}, []int{2, 1})
	must(0, tx.Rollback(t.Context()))(t)
	b.equal("runs", sorted(b.deliver(crm)), []string{"a1", "b1", "c1"})
}
