-- Further columns for the outcomes of deliveries.
-- Each statement names its algorithm, so that the server returns an error rather than copying a table.
-- Each statement commits alone, and the last one marks the step as complete.

-- Set if the delivery ended because of ExpiresAfter. Release 0.9.0 only says so in the error.
ALTER TABLE waybill_history ADD COLUMN has_expired BOOL, ALGORITHM = INSTANT;
-- Deliveries that ended for that reason. The older column expired is about leases.
ALTER TABLE waybill_tally ADD COLUMN expired_deliveries BIGINT NOT NULL DEFAULT 0, ALGORITHM = INSTANT;
-- Deliveries whose run ended in a cancellation.
ALTER TABLE waybill_tally ADD COLUMN cancelled BIGINT NOT NULL DEFAULT 0, ALGORITHM = INSTANT;
-- Deliveries that were cancelled or replaced while they waited, between the sample of this minute and the next.
ALTER TABLE waybill_tally ADD COLUMN withdrawn BIGINT NOT NULL DEFAULT 0, ALGORITHM = INSTANT;
-- Only without a receiver: the newest row of the history at the sample of this minute.
ALTER TABLE waybill_tally ADD COLUMN history_id BIGINT, ALGORITHM = INSTANT;
-- Why the run was deferred: snoozed or unavailable. It is null for other deferrals.
ALTER TABLE waybill_history ADD COLUMN deferred_as VARBINARY(16), ALGORITHM = INSTANT;
-- The same for the last run, unless it counted as an attempt. Release 0.9.0 only clears deferred_at, so check both.
ALTER TABLE waybill_delivery ADD COLUMN deferred_as VARBINARY(16), ALGORITHM = INSTANT;
-- The end of the last snooze, from which the status counts the delivery's age.
ALTER TABLE waybill_delivery ADD COLUMN snoozed_until BIGINT, ALGORITHM = INSTANT;
-- The first delivery of the last OnMany call that this one was part of.
ALTER TABLE waybill_delivery ADD COLUMN leader_id BIGINT, ALGORITHM = INSTANT;
-- That delivery's claim. The call is running for as long as the claim holds it.
ALTER TABLE waybill_delivery ADD COLUMN leader_claimed_at BIGINT, ALGORITHM = INSTANT;
-- After such a call has failed, the most events that a call with this delivery may have.
ALTER TABLE waybill_delivery ADD COLUMN call_limit INT, ALGORITHM = INSTANT;

INSERT IGNORE INTO waybill_version VALUES (4);
