// Package sharedrate owns table shared_rate, which has the balances of the rates that several receivers share: see
// waybill.Flow.SharedRate. Only a claim changes a balance, and internal/flow/turns/shared.go has the rules for that.
// The stores add this package's statements to their claims.
package sharedrate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Table is the table's name.
const Table = "shared_rate"

// Balance is a row of the table. A key without a row has its whole burst.
type Balance struct {
	Key    stored.Key // stored.OwnKey for all keys together
	Free   float64    // runs that may start; negative while receivers have reserved later ones
	At     time.Time  // of Free
	FullAt time.Time  // when the whole burst is free again
}

// statements build the statements for one database. They aren't just texts, because each passes lists differently.
type statements struct {
	// read returns held_at, free, free_at and full_at. It corrects a free_at that a wrong clock has put in the future. A
	// claim couldn't do that, because another member can have written the row since the claim has read the time.
	read  func(name string, keys []stored.Key) sqldb.Statement
	write func(name string, balances []Balance) []sqldb.Statement
	// prune deletes at most mostPruned rows whose full_at has passed. It never waits for a claim.
	prune func(context.Context, sqldb.Writer) error
}

// mostPruned is as many rows as a transaction of a prune deletes from the history by default.
const mostPruned = 5000

var feature = sqldb.NewFeature("shared rates", &postgres, &mysql, &sqlite)

// Read returns the statement that reads the balances of keys. The claim must have the lock of the name.
func Read(db sqldb.Tables, into *[]Balance, name string, keys []stored.Key) sqldb.Statement {
	return sqldb.Collect(into, scanBalance, feature.SQL(db).read(name, keys))
}

func scanBalance(r scan.Row, b *Balance) error {
	var key time.Time
	err := r.Scan(scan.Time(&key), &b.Free, scan.Time(&b.At), scan.Time(&b.FullAt))
	b.Key = stored.Key(key.UnixMicro())
	return err
}

// Write returns the statements that insert or replace balances.
func Write(db sqldb.Tables, name string, balances []Balance) (all []sqldb.Statement) {
	for some := range slices.Chunk(balances, mostListed) {
		all = append(all, feature.SQL(db).write(name, some)...)
	}
	return all
}

// mostListed is the number of rows in one statement. With 1,000 or more, MySQL could scan the table.
const mostListed = 500

func prune(ctx context.Context, p plug.Prune) error {
	if err := feature.SQL(p.DB).prune(ctx, p.Tx); err != nil {
		return fmt.Errorf("delete the unused balances of shared rates: %w", err)
	}
	return nil
}
