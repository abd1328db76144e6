package registrar

import (
	"encoding/hex"

	"github.com/waybill-go/waybill/internal/base/stored"
)

const sqliteForeign = `
SELECT id, available_at, COALESCE((SELECT service FROM waybill_event AS e WHERE e.id = d.event_id), '') FROM waybill_delivery AS d`

var sqlite = statements{
	pending: sqliteForeign + `
 WHERE receiver = @receiver AND status = 'pending' AND (available_at, id) > (@at, @id)
 ORDER BY available_at, id LIMIT @limit`,
	among: sqliteForeign + ` WHERE id IN (SELECT value FROM json_each(@ids))`,
	waiting: `
SELECT id, COALESCE(
       (SELECT 1 FROM waybill_delivery AS o WHERE o.event_id = d.event_id
           AND (+o.receiver = @to AND o.target_digest = d.target_digest OR
                +o.receiver = @receiver AND d.target = '') LIMIT 1),
       (SELECT 1 FROM waybill_history WHERE event_id = d.event_id AND +receiver = @receiver
           AND d.target = '' LIMIT 1)) IS NOT NULL
  FROM waybill_delivery AS d WHERE receiver = @from AND status = 'pending'
 ORDER BY available_at, id LIMIT @limit`,

	move: `
UPDATE waybill_delivery SET receiver = @to, available_at = max(available_at, @now)
 WHERE id IN (SELECT value FROM json_each(@ids)) AND status = 'pending'`,
	park: `
UPDATE waybill_delivery SET receiver = @to, available_at = ` + stored.MicrosOwnKey + `
 WHERE id IN (SELECT value FROM json_each(@ids)) AND status = 'pending'`,
	drop: `
DELETE FROM waybill_delivery WHERE id IN (SELECT value FROM json_each(@ids)) AND status = 'pending'`,
	unplan: `
UPDATE waybill_delivery SET target = '', unique_key_1 = NULL, unique_key_2 = NULL,
       target_digest = x'` + hex.EncodeToString(stored.TargetDigest("")) + `'
 WHERE id IN (SELECT value FROM json_each(@ids)) AND +receiver = @to AND starts = 0 AND COALESCE(unique_key_1, unique_key_2) IS NOT NULL`,
	retag: `
UPDATE waybill_event SET name = @event, service = @service
 WHERE id IN (SELECT event_id FROM waybill_delivery WHERE id IN (SELECT value FROM json_each(@ids)))`,
}
