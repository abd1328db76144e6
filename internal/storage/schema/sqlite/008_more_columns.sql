-- Further columns for the outcomes of deliveries. This step rewrites no rows.
-- SQLite doesn't have ADD COLUMN IF NOT EXISTS, so to repeat this step, leave out the columns that exist.

-- Set if the delivery ended because of ExpiresAfter. Release 0.9.0 only says so in the error.
ALTER TABLE waybill_history ADD COLUMN has_expired INTEGER;
-- Deliveries that ended for that reason. The older column expired is about leases.
ALTER TABLE waybill_tally ADD COLUMN expired_deliveries INTEGER NOT NULL DEFAULT 0;
-- Deliveries whose run ended in a cancellation.
ALTER TABLE waybill_tally ADD COLUMN cancelled INTEGER NOT NULL DEFAULT 0;
-- Deliveries that were cancelled or replaced while they waited, between the sample of this minute and the next.
ALTER TABLE waybill_tally ADD COLUMN withdrawn INTEGER NOT NULL DEFAULT 0;
-- Only without a receiver: the newest row of the history at the sample of this minute.
ALTER TABLE waybill_tally ADD COLUMN history_id INTEGER;
-- Why the run was deferred: snoozed or unavailable. It is null for other deferrals.
ALTER TABLE waybill_history ADD COLUMN deferred_as TEXT;
-- The same for the last run, unless it counted as an attempt. Release 0.9.0 only clears deferred_at, so check both.
ALTER TABLE waybill_delivery ADD COLUMN deferred_as TEXT;
-- The end of the last snooze, from which the status counts the delivery's age.
ALTER TABLE waybill_delivery ADD COLUMN snoozed_until INTEGER;
-- The first delivery of the last OnMany call that this one was part of.
ALTER TABLE waybill_delivery ADD COLUMN leader_id INTEGER;
-- That delivery's claim. The call is running for as long as the claim holds it.
ALTER TABLE waybill_delivery ADD COLUMN leader_claimed_at INTEGER;
-- After such a call has failed, the most events that a call with this delivery may have.
ALTER TABLE waybill_delivery ADD COLUMN call_limit INTEGER;

INSERT INTO waybill_schema SELECT 10 EXCEPT SELECT version FROM waybill_schema;
