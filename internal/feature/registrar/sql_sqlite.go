package registrar

import "github.com/waybill-go/waybill/internal/base/stored"

var sqlite = statements{
	newest: `SELECT COALESCE(max(id), 0) FROM waybill_event`,
	foreign: `
SELECT d.id, e.service FROM waybill_event AS e CROSS JOIN waybill_delivery AS d ON d.event_id = e.id
 WHERE e.id > @after AND e.service IS NOT NULL AND d.receiver = @receiver AND +d.status = 'pending'`,
	foreignAmong: `
SELECT id, COALESCE((SELECT service FROM waybill_event AS e WHERE e.id = d.event_id), '') FROM waybill_delivery AS d
 WHERE id IN (SELECT value FROM json_each(@ids))`,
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
	renameEvents: `
UPDATE waybill_event SET name = @to
 WHERE id IN (SELECT event_id FROM waybill_delivery WHERE id IN (SELECT value FROM json_each(@ids)))`,
	reopen: `
UPDATE waybill_subscription SET ended = false, events = '{}', served_at = @now WHERE receiver = @receiver AND ended`,
}
