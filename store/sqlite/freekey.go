package sqlite

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"

	"github.com/waybill-go/waybill"
)

// FreeKey is for the Outbox of backend/asynq. It reports whether no owed delivery has a second unique
// key. It first removes the key if expired returns true for its event. tx may be nil.
func (s *Store) FreeKey(ctx context.Context, tx waybill.Tx, key string, expired func(headers map[string]string) bool) (bool, error) {
	d, err := s.db.withOptionalTx(tx)
	if err != nil {
		return false, err
	}
	return write(ctx, d, "free a unique key", func(s *step) (bool, error) {
		holder, err := s.prepare(secondKeyHeadersSQL)
		if err != nil {
			return false, err
		}
		var encoded []byte
		switch err := holder.QueryRowContext(s.ctx, key).Scan(&encoded); {
		case errors.Is(err, sql.ErrNoRows):
			return true, nil
		case err != nil:
			return false, err
		}
		var headers map[string]string
		if err := json.Unmarshal(encoded, &headers); err != nil || !expired(headers) {
			return false, err
		}
		_, err = s.change(freeKeySQL, key)
		return err == nil, err
	})
}

// Cancelled is for the Outbox of backend/asynq. It reports whether a delivery is cancelled. tx may be nil.
func (s *Store) Cancelled(ctx context.Context, tx waybill.Tx, id int64) (bool, error) {
	d, err := s.db.withOptionalTx(tx)
	if err != nil {
		return false, err
	}
	rows, err := d.Lookup(ctx, []int64{id})
	return len(rows) == 1 && rows[0].Status == waybill.Cancelled, err
}

func (d *database) withOptionalTx(tx waybill.Tx) (*database, error) {
	if tx == nil {
		return d, nil
	}
	callers, err := callersTx(tx)
	if err != nil {
		return nil, err
	}
	return d.withTx(callers), nil
}

const (
	secondKeyHeadersSQL = `
SELECT COALESCE(headers, '{}') FROM waybill_event WHERE id = (SELECT event_id FROM waybill_delivery WHERE unique_key_2 = ?)`
	freeKeySQL = `UPDATE waybill_delivery SET unique_key_2 = NULL WHERE unique_key_2 = ?`
)
