package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// readStock reads in the usual ways of pgx. Each must find the row that the caller has not committed yet.
func readStock(ctx context.Context, order orderPlaced) ([]waybill.Target, error) {
	tx := TxFrom(ctx)
	rows, _ := tx.Query(ctx, "SELECT id::text FROM stock WHERE id = $1", order.ID)
	names, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return nil, err
	}
	var array []string
	arrayErr := tx.QueryRow(ctx, "SELECT array_agg(id::text) FROM stock WHERE id = ANY($1)", []int{order.ID}).Scan(&array)
	type item struct{ ID int64 }
	rows, _ = tx.Query(ctx, "SELECT id FROM stock WHERE id = @id", pgx.NamedArgs{"id": order.ID})
	byName, nameErr := pgx.CollectOneRow(rows, pgx.RowToStructByName[item])
	rows, _ = tx.Query(ctx, "SELECT id FROM stock")
	byPlace, placeErr := pgx.CollectOneRow(rows, pgx.RowToStructByPos[item])
	rows, _ = tx.Query(ctx, "SELECT id FROM stock")
	asMap, mapErr := pgx.CollectOneRow(rows, pgx.RowToMap)
	tag, execErr := tx.Exec(ctx, "UPDATE stock SET id = id")
	none := tx.QueryRow(ctx, "SELECT 1 WHERE false").Scan(new(int))
	got := fmt.Sprint(names, array, byName, byPlace, asMap, tag.RowsAffected(), errors.Is(none, pgx.ErrNoRows))
	if err := errors.Join(arrayErr, nameErr, placeErr, mapErr, execErr); err != nil || got != "[7] [7] {7} {7} map[id:7] 1 true" {
		return nil, fmt.Errorf("read %s: %w", got, err)
	}
	return []waybill.Target{{Name: names[0]}}, nil
}

func TestTargetsReadInEachKindOfTransaction(t *testing.T) {
	t.Parallel()
	inEachTx(t, func(t *testing.T, b *testBundle, begin func() callersTx) {
		reg := orders()
		nothing := func(context.Context, orderPlaced, string) error { return nil }
		waybill.OnEach(reg, "hooks", readStock, nothing, waybill.Options{Flow: &waybill.Flow{Ordered: true}})
		waybill.OnEach(reg, "later", readStock, nothing)
		s, err := newStore(b.pool, reg)
		if err != nil {
			t.Fatal(err)
		}
		tx := begin()
		if _, err := s.Fire(t.Context(), tx.Tx, orderPlaced{7}); !errors.Is(err, pgx.ErrNoRows) {
			t.Fatalf("without the row: %v", err)
		}
		err = tx.exec("INSERT INTO stock VALUES (7)")
		_, fireErr := s.Fire(t.Context(), tx.Tx, orderPlaced{7})
		_, allErr := s.WithTx(tx.Tx).FireAll(t.Context(), orderPlaced{7})
		old, oldErr := b.store.Fire(t.Context(), tx.Tx, orderPlaced{7})
		replayed, replayErr := s.WithTx(tx.Tx).Replay(t.Context(), "later", store.EventFilter{IDs: []int64{old}})
		lockErr := s.WithTx(tx.Tx).operations.LockKeys(t.Context(), func(each func(any) error) error { return each(orderPlaced{7}) })
		if err := errors.Join(err, fireErr, allErr, oldErr, replayErr, lockErr, tx.commit()); err != nil || replayed != 1 {
			t.Fatal(replayed, err)
		}
		found, err := s.Deliveries(t.Context(), store.Filter{Target: "7"})
		if err != nil || len(found) != 5 || !slices.ContainsFunc(found, func(d store.Delivery) bool { return d.EventID == old }) {
			t.Errorf("got %d deliveries and %v, want 5 with the replayed one", len(found), err)
		}
	})
}
