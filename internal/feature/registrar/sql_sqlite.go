package registrar

import "github.com/waybill-go/waybill/internal/base/stored"

// digestOfNoTarget is stored.TargetDigest of the empty text.
const digestOfNoTarget = `X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855'`

var sqlite = statements{
	newest: `SELECT COALESCE(max(id), 0) FROM waybill_event`,
	foreign: `
SELECT d.id, e.service FROM waybill_event AS e CROSS JOIN waybill_delivery AS d ON d.event_id = e.id
 WHERE e.id > @after AND e.service IS NOT NULL AND d.receiver = @receiver AND +d.status = 'pending'`,
	foreignAmong: `
SELECT id, COALESCE((SELECT service FROM waybill_event AS e WHERE e.id = d.event_id), '') FROM waybill_delivery AS d
 WHERE id IN (SELECT value FROM json_each(@ids))`,
	unreceived: `
SELECT id, name, recorded_at FROM waybill_event AS e
 WHERE id > @after AND service = @service AND recorded_at > @since
   AND suppressed IS NULL AND payload IS NOT NULL
   AND (SELECT 1 FROM waybill_delivery WHERE event_id = e.id AND +receiver IN (@receiver, @to) LIMIT 1) IS NULL
   AND (SELECT 1 FROM waybill_history WHERE event_id = e.id AND +receiver IN (@receiver, @to) LIMIT 1) IS NULL
 ORDER BY id`,
	received: `
SELECT id FROM (SELECT id FROM waybill_event ORDER BY id DESC LIMIT @newest) AS e
 WHERE (SELECT 1 FROM waybill_delivery WHERE event_id = e.id AND +receiver = @receiver LIMIT 1) IS NOT NULL
    OR (SELECT 1 FROM waybill_history WHERE event_id = e.id AND +receiver = @receiver LIMIT 1) IS NOT NULL LIMIT 1`,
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
	placeholders: `
INSERT INTO waybill_delivery (event_id, receiver, target, target_digest, max_attempts, available_at, due_at)
SELECT id, @to, '', ` + digestOfNoTarget + `,
       ` + placeholderAttempts + `, ` + stored.MicrosOwnKey + `, recorded_at
  FROM waybill_event WHERE id IN (SELECT value FROM json_each(@ids)) ORDER BY id
    ON CONFLICT DO NOTHING`,
	drop: `
DELETE FROM waybill_delivery WHERE id IN (SELECT value FROM json_each(@ids)) AND status = 'pending'`,
	renameEvents: `
UPDATE waybill_event SET name = @to
 WHERE id IN (SELECT event_id FROM waybill_delivery WHERE id IN (SELECT value FROM json_each(@ids)))`,
	reopen: `
UPDATE waybill_subscription SET ended = false, events = '{}', served_at = @now WHERE receiver = @receiver AND ended`,
}
