-- New columns. SQLite has no ADD COLUMN IF NOT EXISTS, so to repeat this step, leave out the columns that exist.

-- When an operator asked to cancel the run. Otherwise null.
ALTER TABLE waybill_delivery ADD COLUMN cancelled_at INTEGER;

INSERT INTO waybill_schema SELECT 7 EXCEPT SELECT version FROM waybill_schema;
