package sharedrate

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

// PostgresLock tries to take the lock of @name. The table's OID separates it from other namespaces and other locks.
const PostgresLock = `
SELECT pg_try_advisory_xact_lock(/*name*/'waybill.shared_rate'::regclass::oid::integer, hashtext(@name::text))`

var postgres = statements{
	// OFFSET 0 keeps this a lookup for each key, even if it was planned for an empty table.
	read: func(name string, keys []stored.Key) sqldb.Statement {
		times := make([]time.Time, len(keys))
		for i, key := range keys {
			times[i] = key.Time()
		}
		return sqldb.Exec(`
SELECT held_at, free, LEAST(free_at, now() + (statement_timestamp() - transaction_timestamp())), full_at
  FROM unnest(@keys::timestamptz[]) AS k (key)
 CROSS JOIN LATERAL (SELECT * FROM waybill.shared_rate WHERE name = @name::text AND held_at = k.key OFFSET 0) AS b`,
			named.Args{"name": name, "keys": times})
	},

	write: func(name string, balances []Balance) []sqldb.Statement {
		var keys, at, fullAt []time.Time
		var free []float64
		for _, b := range balances {
			keys = append(keys, b.Key.Time())
			free = append(free, b.Free)
			at = append(at, b.At)
			fullAt = append(fullAt, b.FullAt)
		}
		return []sqldb.Statement{sqldb.Exec(`
INSERT INTO waybill.shared_rate (name, held_at, free, free_at, full_at)
SELECT @name::text, * FROM unnest(@keys::timestamptz[], @free::float8[], @at::timestamptz[], @full_at::timestamptz[])
    ON CONFLICT (name, held_at) DO UPDATE SET free = excluded.free, free_at = excluded.free_at, full_at = excluded.full_at`,
			named.Args{"name": name, "keys": keys, "free": free, "at": at, "full_at": fullAt})}
	},

	prune: func(ctx context.Context, tx sqldb.Writer) error {
		return tx.Write(ctx, sqldb.Exec(`
DELETE FROM waybill.shared_rate WHERE ctid = ANY(ARRAY(
       SELECT ctid FROM waybill.shared_rate WHERE full_at < now() LIMIT @limit::integer FOR UPDATE SKIP LOCKED))`,
			named.Args{"limit": mostPruned}))
	},
}
