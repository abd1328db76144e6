-- Columns for nested batches, for cancelling a batch, and for failure events. This step rewrites no rows.
-- SQLite doesn't have ADD COLUMN IF NOT EXISTS, so to repeat this step, leave out the columns that exist.

-- The batch that this one is nested in.
ALTER TABLE waybill_batch ADD COLUMN parent_id INTEGER;
CREATE INDEX IF NOT EXISTS waybill_batch_parent ON waybill_batch (parent_id) WHERE parent_id IS NOT NULL;
-- A JSON array of the receivers whose deliveries count. Null means all of them.
ALTER TABLE waybill_batch ADD COLUMN receivers TEXT;
-- Replaces the list of the batch for this member: the completion event of a nested batch, or after a receiver was renamed.
ALTER TABLE waybill_batch_member ADD COLUMN receivers TEXT;

-- Set together with cancelled_at if the run may finish, but must not be repeated.
ALTER TABLE waybill_delivery ADD COLUMN may_finish INTEGER;

-- The name of the failure event that was fired together with this failure.
ALTER TABLE waybill_history ADD COLUMN failure_event TEXT;
-- Whether a failure event was due that no receiver got. Older releases leave it null, and only say so in the error.
ALTER TABLE waybill_history ADD COLUMN failure_unreceived INTEGER;

INSERT INTO waybill_schema SELECT 9 EXCEPT SELECT version FROM waybill_schema;
