//go:build system || soak

package turns_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/storetest"
	"github.com/waybill-go/waybill/store"
)

func TestOldSnapshotDoesNotSlowClaims(t *testing.T) {
	t.Parallel()
	b := onPostgres(t, ordered())
	must(b.begin(pgx.RepeatableRead).Exec(t.Context(), "SELECT FROM shop.delivery"))(t)
	b.claims("")
	b.fire(series("a", 1, 150))
	var entries []int
	for n := 1; n <= 150; n++ {
		entries = append(entries, b.entriesRead(1))
		b.db.Advance(6 * time.Second)
		b.claims("") // a change of the clock has reset where reads begin
		b.succeed(fmt.Sprint("a", n))
	}
	if early, late := entries[10], entries[149]; late > early+10 {
		t.Errorf("a claim reads %d entries after 150 deliveries, and %d after 10", late, early)
	}
	b.db.Advance(time.Minute)
	b.fire("b1")
	b.claims("b1") // moves the starts
	const text = `SELECT pg_stat_get_xact_tuples_returned('shop.delivery_due'::regclass)`
	var before, after int
	must(0, b.store.Transaction(t.Context(), "", func(ctx context.Context, tx any, in store.Store) error {
		must(0, tx.(pgx.Tx).QueryRow(ctx, text).Scan(&before))(t)
		must(storetest.Lane(ctx, in, waybill.DefaultLane))(t)
		return tx.(pgx.Tx).QueryRow(ctx, text).Scan(&after)
	}))(t)
	if after-before > 10 {
		t.Errorf("a read of the lane passes %d rows that were held, want at most 10", after-before)
	}
}
