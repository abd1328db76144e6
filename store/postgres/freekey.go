package postgres

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// FreeKey is for the Outbox of backend/asynq. It reports whether no owed delivery has a second unique
// key. It first removes the key if expired returns true for its event. tx may be nil.
// The key stays if the role may not update deliveries, because an error would end the transaction.
func (s *Store) FreeKey(ctx context.Context, tx waybill.Tx, key string, expired func(headers map[string]string) bool) (bool, error) {
	o := s.operations.withOptionalTx(tx)
	holders, err := find(ctx, o, "find the event with a unique key", scan.Event, secondKeyEventSQL, key)
	if err != nil || len(holders) == 0 {
		return err == nil, err
	}
	if !expired(holders[0].Headers) {
		return false, nil
	}
	if allowed, err := findOne(ctx, o, "check a permission", scan.One[bool], mayFreeKeySQL); !allowed {
		return false, err
	}
	if err := o.send(ctx, exec(freeKeySQL, key, holders[0].ID)); err != nil {
		return false, fmt.Errorf("free the unique key of event %d: %w", holders[0].ID, err)
	}
	return true, nil
}

// Cancelled is for the Outbox of backend/asynq. It reports whether a delivery is cancelled. tx may be nil.
// It returns false if the role may not read the history.
func (s *Store) Cancelled(ctx context.Context, tx waybill.Tx, id int64) (bool, error) {
	o := s.operations.withOptionalTx(tx)
	if allowed, err := findOne(ctx, o, "check a permission", scan.One[bool], mayReadHistorySQL); !allowed {
		return false, err
	}
	rows, err := o.Lookup(ctx, []int64{id})
	return len(rows) == 1 && rows[0].Status == waybill.Cancelled, err
}

func (o *operations) withOptionalTx(tx waybill.Tx) *operations {
	if tx == nil {
		return o
	}
	return o.withTx(tx)
}

var secondKeyEventSQL = `
SELECT ` + eventColumnsSQL("NULL") + `
  FROM waybill.event WHERE id = (SELECT event_id FROM waybill.delivery WHERE unique_key_2 = $1::text)`

const (
	mayReadHistorySQL = `SELECT has_table_privilege('waybill.history', 'SELECT')`
	mayFreeKeySQL     = `SELECT has_column_privilege('waybill.delivery', 'unique_key_2', 'UPDATE')`
	freeKeySQL        = `UPDATE waybill.delivery SET unique_key_2 = NULL WHERE unique_key_2 = $1::text AND event_id = $2::bigint`
)
