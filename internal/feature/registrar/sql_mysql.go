package registrar

import "github.com/waybill-go/waybill/internal/base/stored"

const mysqlForeign = `
SELECT id, available_at, COALESCE((SELECT service FROM waybill_event AS e WHERE e.id = d.event_id), '') FROM waybill_delivery AS d`

var mysql = statements{
	pending: mysqlForeign + ` FORCE INDEX (by_due)
 WHERE status = 'pending' AND receiver = @receiver AND (available_at > @at OR available_at = @at AND id > @id)
 ORDER BY available_at, id LIMIT @limit`,
	among: mysqlForeign + ` WHERE id IN (@ids)`,
	waiting: `
SELECT id, COALESCE(
       (SELECT 1 FROM waybill_delivery AS o FORCE INDEX (by_event) WHERE o.event_id = d.event_id AND o.id <> d.id
           AND (o.receiver = @to AND o.target = d.target OR
                o.receiver = @receiver AND d.target = '') LIMIT 1),
       (SELECT 1 FROM waybill_history FORCE INDEX (by_event) WHERE event_id = d.event_id AND receiver = @receiver
           AND d.target = '' LIMIT 1)) IS NOT NULL
  FROM waybill_delivery AS d WHERE receiver = @from AND status = 'pending'
 ORDER BY available_at, id LIMIT @limit`,

	move: `
UPDATE waybill_delivery FORCE INDEX (PRIMARY) SET receiver = @to, available_at = GREATEST(available_at, @now)
 WHERE id IN (@ids) AND status = 'pending'`,
	park: `
UPDATE waybill_delivery FORCE INDEX (PRIMARY) SET receiver = @to, available_at = ` + stored.MicrosOwnKey + `
 WHERE id IN (@ids) AND status = 'pending'`,
	drop: `
DELETE d FROM waybill_delivery AS d FORCE INDEX (PRIMARY) WHERE id IN (@ids) AND status = 'pending'`,
	unplan: `
UPDATE waybill_delivery FORCE INDEX (PRIMARY) SET target = '', unique_key_1 = NULL, unique_key_2 = NULL
 WHERE id IN (@ids) AND receiver = @to AND starts = 0 AND COALESCE(unique_key_1, unique_key_2) IS NOT NULL`,
	retag: `
UPDATE waybill_delivery AS d FORCE INDEX (PRIMARY) STRAIGHT_JOIN waybill_event AS e ON e.id = d.event_id
   SET e.name = @event, e.service = @service WHERE d.id IN (@ids)`,
}
