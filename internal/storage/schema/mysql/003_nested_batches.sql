-- Columns for nested batches, for cancelling a batch, and for failure events.
-- Each statement names its algorithm, so that the server returns an error rather than copying a table.
-- Each statement commits alone, and the last one marks the step as complete.

-- The batch that this one is nested in.
ALTER TABLE waybill_batch ADD COLUMN parent_id BIGINT, ALGORITHM = INSTANT;
ALTER TABLE waybill_batch ADD INDEX by_parent (parent_id), ALGORITHM = INPLACE, LOCK = NONE;
-- A JSON array of the receivers whose deliveries count. Null means all of them.
ALTER TABLE waybill_batch ADD COLUMN receivers LONGBLOB, ALGORITHM = INSTANT;
-- Replaces the list of the batch for this member: the completion event of a nested batch, or after a receiver was renamed.
ALTER TABLE waybill_batch_member ADD COLUMN receivers LONGBLOB, ALGORITHM = INSTANT;

-- Set together with cancelled_at if the run may finish, but must not be repeated.
ALTER TABLE waybill_delivery ADD COLUMN may_finish BOOL, ALGORITHM = INSTANT;

-- The name of the failure event that was fired together with this failure.
ALTER TABLE waybill_history ADD COLUMN failure_event VARBINARY(255), ALGORITHM = INSTANT;
-- Whether a failure event was due that no receiver got. Older releases leave it null, and only say so in the error.
ALTER TABLE waybill_history ADD COLUMN failure_unreceived BOOL, ALGORITHM = INSTANT;

INSERT IGNORE INTO waybill_version VALUES (3);
