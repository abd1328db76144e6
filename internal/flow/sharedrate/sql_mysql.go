package sharedrate

import (
	"context"
	"slices"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// The store writes a parameter that begins with @receiver into the text, which saves each statement a round trip.
var mysql = statements{
	read: func(name string, keys []stored.Key) sqldb.Statement {
		return sqldb.Exec(`
SELECT held_at, free, LEAST(free_at, @now), full_at FROM waybill_shared_rate FORCE INDEX (PRIMARY)
 WHERE name = @receivers_rate AND held_at IN (@keys)`, named.Args{"receivers_rate": name, "keys": keys})
	},

	write: func(name string, balances []Balance) []sqldb.Statement {
		rows := make([][]any, len(balances))
		for i, b := range balances {
			rows[i] = []any{name, b.Key, b.Free, b.At, b.FullAt}
		}
		return []sqldb.Statement{sqldb.Exec(`
REPLACE INTO waybill_shared_rate (name, held_at, free, free_at, full_at) VALUES @receivers_rows`,
			named.Args{"receivers_rows": rows})}
	},

	prune: pruneInMySQL,
}

// pruneInMySQL locks the rows first, because a DELETE can't skip locked ones. It reads free_at to keep the server from
// scanning: see store/mysql/lock.go.
func pruneInMySQL(ctx context.Context, tx sqldb.Writer) error {
	full := map[string][]stored.Key{}
	lock := sqldb.Exec(`SELECT name, held_at FROM waybill_shared_rate WHERE full_at < @now LIMIT @limit FOR UPDATE SKIP LOCKED`,
		named.Args{"limit": mostPruned})
	lock.Reset = func() { clear(full) }
	lock.Each = func(r scan.Row) error {
		var name string
		var key stored.Key
		err := r.Scan(&name, &key)
		full[name] = append(full[name], key)
		return err
	}
	// A migration can't add grants here, and the prunes of a program that shares no rate have to keep working. Relays
	// that do share one don't start without the grants.
	err := tx.Write(ctx, lock)
	if sqldb.IsDenied(err) {
		return nil
	}
	if err != nil {
		return err
	}
	var deletes []sqldb.Statement
	for name, keys := range full {
		for some := range slices.Chunk(keys, mostListed) {
			deletes = append(deletes, sqldb.Exec(`
DELETE waybill_shared_rate FROM waybill_shared_rate FORCE INDEX (PRIMARY)
 WHERE name = @receivers_rate AND held_at IN (@keys) AND free_at <> 0`, named.Args{"receivers_rate": name, "keys": some}))
		}
	}
	return tx.Write(ctx, deletes...)
}
