package postgres

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill/store/internal/rows"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// FreeKey and Cancelled check their permissions first, because an error would end the caller's transaction.

func (t taskRows) FreeKey(ctx context.Context, key string, expired func(headers map[string]string) bool) (bool, error) {
	holders, err := find(ctx, t.operations, "find the event with a unique key", scan.Event, secondKeyEventSQL, key)
	if err != nil || len(holders) == 0 {
		return err == nil, err
	}
	if !expired(holders[0].Headers) {
		return false, nil
	}
	if allowed, err := findOne(ctx, t.operations, "check a permission", scan.One[bool], mayFreeKeySQL); !allowed {
		return false, err
	}
	if err := t.send(ctx, exec(freeKeySQL, key, holders[0].ID)); err != nil {
		return false, fmt.Errorf("free the unique key of event %d: %w", holders[0].ID, err)
	}
	return true, nil
}

func (t taskRows) Cancelled(ctx context.Context, id int64) (bool, error) {
	if allowed, err := findOne(ctx, t.operations, "check a permission", scan.One[bool], mayReadHistorySQL); !allowed {
		return false, err
	}
	return rows.IsCancelled(ctx, t, id)
}

var secondKeyEventSQL = `
SELECT ` + eventColumnsSQL("NULL") + `
  FROM waybill.event WHERE id = (SELECT event_id FROM waybill.delivery WHERE unique_key_2 = $1::text)`

const (
	mayReadHistorySQL = `SELECT has_table_privilege('waybill.history', 'SELECT')`
	mayFreeKeySQL     = `SELECT has_column_privilege('waybill.delivery', 'unique_key_2', 'UPDATE')`
	freeKeySQL        = `
UPDATE waybill.delivery SET unique_key_2 = NULL WHERE unique_key_2 = $1::text AND event_id = $2::bigint`
)
