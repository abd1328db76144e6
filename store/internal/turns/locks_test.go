package turns_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
)

func (b *testBundle) awaitLockWait() {
	b.Helper()
	poll.Until(b.T, "a call waits for a lock", func() (waits bool) {
		const text = `SELECT count(*) = 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`
		return b.db.Pool.QueryRow(b.Context(), text).Scan(&waits) == nil && waits
	})
}

func TestFireAllLocksKeysSortedAsText(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := onPostgres(t, ordered())
		large := waybill.Envelope{Event: job{"z1"}, Headers: map[string]string{"filler": strings.Repeat("x", 8<<20)}}
		for name, events := range map[string][]any{
			"one statement":  {job{"z1"}, job{"e1"}, job{"d1"}, job{"c1"}, job{"b1"}, job{"a1"}},
			"two statements": {large, job{"e1"}, job{"d1"}, job{"c1"}, job{"b1"}, job{"a1"}},
		} {
			tx := b.begin(pgx.ReadCommitted)
			b.fireIn(tx, "a2")
			fired := make(chan error, 1)
			go func() {
				_, err := b.store.FireAll(t.Context(), events...)
				fired <- err
			}()
			b.awaitLockWait()
			must(tx.Exec(t.Context(), "SET LOCAL lock_timeout = '100ms'"))(t)
			for _, later := range []string{"b2", "c2", "d2", "e2", "z2"} {
				if _, err := b.store.Fire(t.Context(), tx, job{later}); err != nil {
					t.Fatalf("%s: FireAll has locked a later key while it waits for the first: %v", name, err)
				}
			}
			must(0, tx.Commit(t.Context()))(t)
			must(0, <-fired)(t)
		}
	})
}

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
