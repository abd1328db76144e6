package turns_test

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

// A process of the first release with order locks this row, so the order holds alongside it.
func TestFireWaitsForTheRowOfTheKeysHash(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := onPostgres(t, ordered())
		tx := b.begin(pgx.ReadCommitted)
		must(tx.Exec(t.Context(), "INSERT INTO shop.flow_lock VALUES ($1)", stored.KeyOf("a").Time()))(t)
		fired := make(chan error, 1)
		go func() {
			_, err := b.store.FireAll(t.Context(), job{"a1"})
			fired <- err
		}()
		b.awaitLockWait()
		must(0, tx.Commit(t.Context()))(t)
		must(0, <-fired)(t)
	})
}
