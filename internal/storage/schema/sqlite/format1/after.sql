-- The rows of format 1 move to the new tables, with their ids.
INSERT INTO waybill_event (id, name, version, payload, headers, recorded_at, occurred_at, dedupe_key,
       correlation_id, causation_id, suppressed, keep_seconds)
SELECT id, name, version, payload, headers, recorded_at, occurred_at, dedupe_key,
       correlation_id, causation_id, suppressed_reason, retention_seconds
  FROM event;

-- Claimed rows become pending, because their processes have stopped. A released row had its delay
-- in lease_expires_at. The status 'failed' meant that the row waits for a retry.
INSERT INTO waybill_delivery (id, event_id, receiver, target, target_digest, attempts, starts, max_attempts,
       available_at, due_at, claimed_by, claimed_at, last_error)
SELECT id, event_id, receiver, target, target_digest, attempts, max(starts, attempts), max_attempts,
       CASE WHEN status = 'claimed' AND handed_off_at IS NULL AND taken_at IS NULL
            THEN max(available_at, COALESCE(lease_expires_at, available_at)) ELSE available_at END,
       due_at, claimed_by, claimed_at, last_error
  FROM delivery WHERE status IN ('pending', 'claimed', 'failed');

-- Searches expect the history in the order of its times.
INSERT INTO waybill_history (delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts,
       max_attempts, due_at, claimed_by, claimed_at, enqueued_at, taken_at, ended_at, error)
SELECT id, event_id, receiver, target, target_digest,
       CASE WHEN status IN ('dead', 'orphaned') THEN 'failed' ELSE status END, attempts, max(starts, attempts),
       max_attempts, due_at, claimed_by, claimed_at, handed_off_at, taken_at, COALESCE(settled_at, due_at) AS ended_at,
       last_error
  FROM delivery WHERE status NOT IN ('pending', 'claimed', 'failed') ORDER BY ended_at, id;

INSERT INTO waybill_pause (lane, until, by, reason, since)
SELECT lane, until, by, reason, since FROM lane_pause;

DELETE FROM sqlite_sequence WHERE name IN ('waybill_event', 'waybill_delivery');
INSERT INTO sqlite_sequence SELECT 'waybill_' || name, seq FROM sqlite_sequence WHERE name IN ('event', 'delivery');

DROP TABLE delivery;
DROP TABLE event;
DROP TABLE lane_pause;

-- A program of format 1 refuses this version. Without it, that program would create its tables again.
INSERT INTO schema_version (version_id, is_applied) VALUES (4, 1);
