package postgres

import (
	"context"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

var errUndone = errors.New("undone")

// ackAndUndo runs a statement and an ack in a transaction, and returns the ack's result and the answer to a later query.
// Only a receiver's transaction, which has a txType, uses settleRunSQL.
func (b *testBundle) ackAndUndo(txType, change string, ack store.Ack, question string) (result store.AckResult, answer string) {
	b.Helper()
	err := b.store.Transaction(b.Context(), txType, func(ctx context.Context, tx any, in store.Store) error {
		run(b.T, tx.(pgx.Tx), change)
		results, err := in.Ack(ctx, []store.Ack{ack})
		if err != nil {
			return err
		}
		result = results[0]
		if err := tx.(pgx.Tx).QueryRow(ctx, question).Scan(&answer); err != nil {
			return err
		}
		return errUndone
	})
	if err != errUndone {
		b.Error(err)
	}
	return result, answer
}

func TestBothAcksOfASuccessAgree(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 2)
		b.fire(2)
		ack := succeeded(b.take(b.claim(2, "stock")...)[0])
		ack.Answer = "200 OK\x00"
		const set = `UPDATE waybill.delivery SET `
		const tables = `SELECT concat((SELECT jsonb_agg(to_jsonb(h) - 'id') FROM waybill.history AS h),
		                              (SELECT jsonb_agg(d ORDER BY id) FROM waybill.delivery AS d))`
		for change, want := range map[string]store.AckResult{
			`SELECT`: store.Recorded,
			set + `lease_expires_at = now() - interval '1 hour'`:                   store.Recorded,
			set + `starts = 4, attempts = 2, last_error = 'failed', target = 'eu'`: store.Recorded,
			set + `taken_at = NULL, unique_key_1 = id, unique_key_2 = -id`:         store.Recorded,
			set + `cancelled_at = now()`:                                           store.Recorded,
			set + `status = 'pending'`:                                             store.Lost,
			set + `claimed_by = 'other'`:                                           store.Lost,
			set + `claimed_at = claimed_at + interval '1 microsecond'`:             store.Lost,
		} {
			result, rows := b.ackAndUndo(pgxTx, change, ack, tables)
			generalResult, generalRows := b.ackAndUndo("", change, ack, tables)
			if result != want || generalResult != want || rows != generalRows {
				t.Errorf("after %s, want %s:\nsettleRunSQL: %s, %s\nsettleSQL:    %s, %s", change, want, result, rows, generalResult, generalRows)
			}
		}
	})
}
