package registrar

import "github.com/waybill-go/waybill/internal/base/stored"

var mysql = statements{
	newest: `SELECT COALESCE(max(id), 0) FROM waybill_event`,
	foreign: `
SELECT d.id, e.service FROM waybill_event AS e STRAIGHT_JOIN waybill_delivery AS d FORCE INDEX (by_event) ON d.event_id = e.id
 WHERE e.id > @after AND e.service IS NOT NULL AND d.receiver = @receiver AND d.status = 'pending'`,
	foreignAmong: `
SELECT id, COALESCE((SELECT service FROM waybill_event AS e WHERE e.id = d.event_id), '') FROM waybill_delivery AS d
 WHERE id IN (@ids)`,
	waiting: `
SELECT id, COALESCE(
       (SELECT 1 FROM waybill_delivery AS o FORCE INDEX (by_event) WHERE o.event_id = d.event_id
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
	renameEvents: `
UPDATE waybill_delivery AS d FORCE INDEX (PRIMARY) STRAIGHT_JOIN waybill_event AS e ON e.id = d.event_id
   SET e.name = @to WHERE d.id IN (@ids)`,
	reopen: `
UPDATE waybill_subscription SET ended = false, events = '{}', served_at = @now WHERE receiver = @receiver AND ended`,
}
