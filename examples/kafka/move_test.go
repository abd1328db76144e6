//go:build system || soak

package main

import (
	"context"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store/postgres"
)

// A backup holds a read lock on every table until it ends. Four replicas start meanwhile.
func TestMoveKeepsTheOrderDuringABackup(t *testing.T) {
	t.Parallel()
	for _, isolation := range []string{"read committed", "repeatable read"} {
		b := setup(t, clients[0])
		b.exec(`INSERT INTO outbox (topic, key, value)
			SELECT 'invoices', 'same', lpad(n::text, 5, '0')::bytea FROM generate_series(1, 5500) AS n`)
		backup := must(b.pool.Begin(b.Context()))
		defer backup.Rollback(context.Background())
		must(backup.Exec(b.Context(), `LOCK TABLE outbox IN ACCESS SHARE MODE`))

		config := must(pgxpool.ParseConfig(b.url))
		config.ConnConfig.RuntimeParams["default_transaction_isolation"] = isolation
		config.ConnConfig.RuntimeParams["lock_timeout"] = "1min"
		pool, reg := must(pgxpool.NewWithConfig(b.Context(), config)), waybill.NewRegistry("shop")
		defer pool.Close()
		declareOutbox(reg, oldShard, nil)
		store := must(postgres.Open(b.Context(), pool, reg))
		var replicas sync.WaitGroup
		for range 4 {
			replicas.Go(func() {
				if err := moveUnsent(b.Context(), pool, store); err != nil {
					t.Errorf("%s: %v", isolation, err)
				} else if left := b.count(`outbox`); left > 0 {
					t.Errorf("%s: a replica would accept requests while %d older rows are left", isolation, left)
				}
			})
		}
		replicas.Wait()
		inPlace := b.count(`(SELECT payload, row_number() OVER (ORDER BY id) FROM waybill.event) AS fired
			WHERE convert_from(decode(payload->>'Value', 'base64'), 'UTF8')::int = row_number`)
		if fired := b.count(`waybill.event`); fired != 5500 || inPlace != fired {
			t.Fatalf("%s: %d messages were fired, %d of them in their place; want 5500", isolation, fired, inPlace)
		}
	}
}
