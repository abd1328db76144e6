//go:build system || soak

package postgres

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestLockedRowDoesNotKeepTheSpareConnection(t *testing.T) {
	t.Parallel()
	bubble.WallClock(t)
	b := setup(t, 1)
	b.fire(1)
	taken := b.take(b.claim(1, "mail")...)
	pool := newPoolOf(t, b.pool.Config())
	s := b.open(pool).operations.withTimeout(time.Minute)
	services.FillPool(t, pool)
	err := pgx.BeginFunc(t.Context(), b.pool, func(tx pgx.Tx) error {
		_, err := tx.Exec(t.Context(), "SELECT FROM waybill.delivery FOR UPDATE")
		if err == nil {
			_, err = s.Extend(t.Context(), taken[0].Claim(), time.Hour)
		}
		return err
	})
	if sqldb.State(err) != sqldb.LockNotAvailable {
		t.Errorf("the extension ended with %v, want a lock timeout", err)
	}
}
