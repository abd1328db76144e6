package sharedrate

import (
	"context"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

var sqlite = statements{
	read: func(name string, keys []stored.Key) sqldb.Statement {
		numbers := make([]int64, len(keys))
		for i, key := range keys {
			numbers[i] = int64(key)
		}
		return sqldb.Exec(`
SELECT held_at, free, min(free_at, @now), full_at
  FROM json_each(@keys) AS listed CROSS JOIN waybill_shared_rate ON name = @name AND held_at = listed.value`,
			named.Args{"name": name, "keys": numbers})
	},

	write: func(name string, balances []Balance) (all []sqldb.Statement) {
		for _, b := range balances {
			all = append(all, sqldb.Exec(`
INSERT OR REPLACE INTO waybill_shared_rate (name, held_at, free, free_at, full_at) VALUES (@name, @key, @free, @at, @full_at)`,
				named.Args{"name": name, "key": int64(b.Key), "free": b.Free, "at": b.At, "full_at": b.FullAt}))
		}
		return all
	},

	prune: func(ctx context.Context, tx sqldb.Writer) error {
		return tx.Write(ctx, sqldb.Exec(`
DELETE FROM waybill_shared_rate WHERE (name, held_at) IN (
       SELECT name, held_at FROM waybill_shared_rate WHERE full_at < @now LIMIT +@limit)`, named.Args{"limit": mostPruned}))
	},
}
