-- The tables of format 1 get other names, so that those of format 2 can be created.
-- LOCK fails outside a transaction, so this step is never half done.
LOCK TABLE waybill.event, waybill.delivery, waybill.lane_pause IN ACCESS EXCLUSIVE MODE;

ALTER TABLE waybill.delivery
    DROP CONSTRAINT delivery_pkey,
    DROP CONSTRAINT delivery_event_id_fkey,
    DROP CONSTRAINT delivery_event_id_receiver_target_digest_key,
    DROP CONSTRAINT delivery_status_check;
ALTER TABLE waybill.event DROP CONSTRAINT event_pkey;
DROP INDEX IF EXISTS waybill.event_dedupe_key, waybill.delivery_due, waybill.delivery_claimed;
ALTER SEQUENCE waybill.event_id_seq RENAME TO old_event_id_seq;
ALTER SEQUENCE waybill.delivery_id_seq RENAME TO old_delivery_id_seq;
ALTER TABLE waybill.event RENAME TO old_event;
ALTER TABLE waybill.delivery RENAME TO old_delivery;
