package sqlite

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"

	"github.com/waybill-go/waybill/store/internal/rows"
)

func (t taskRows) FreeKey(ctx context.Context, key string, expired func(headers map[string]string) bool) (bool, error) {
	return write(ctx, t.database, "free a unique key", func(s *step) (bool, error) {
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

func (t taskRows) Cancelled(ctx context.Context, id int64) (bool, error) {
	return rows.IsCancelled(ctx, t, id)
}

const (
	secondKeyHeadersSQL = `
SELECT COALESCE(headers, '{}') FROM waybill_event
 WHERE id = (SELECT event_id FROM waybill_delivery WHERE unique_key_2 = ?)`
	freeKeySQL = `UPDATE waybill_delivery SET unique_key_2 = NULL WHERE unique_key_2 = ?`
)
