-- Triggers replace the foreign key from delivery to event. Its check read the index of event, so
-- unrelated SERIALIZABLE transactions that fired events ended each other.
--
-- Lines inside a statement end with an empty comment, because migration tools split a file at
-- each line that ends with a semicolon.

-- The body does not name its schema, so the schema can be renamed.
CREATE OR REPLACE FUNCTION waybill.keep_owed_events() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    owed bigint; /**/
BEGIN
    EXECUTE format(CASE TG_OP
        WHEN 'TRUNCATE' THEN 'SELECT min(event_id) FROM %I.delivery'
        ELSE 'SELECT id FROM deleted WHERE EXISTS (SELECT FROM %I.delivery WHERE event_id = deleted.id OFFSET 0) LIMIT 1'
        END, TG_TABLE_SCHEMA) INTO owed; /**/
    IF owed IS NOT NULL THEN
        RAISE foreign_key_violation USING MESSAGE = format('event %s has deliveries that are owed: cancel them first', owed); /**/
    END IF; /**/
    RETURN NULL; /**/
END $$;

-- Fire waits behind a request for a lock. So each try is short, and releases its locks if it fails.
-- The tries end after the caller's lock_timeout, or after a minute if there is none.
DO $$
DECLARE
    callers  text := current_setting('lock_timeout'); /**/
    deadline timestamptz := clock_timestamp() + COALESCE(NULLIF(callers::interval, '0'), '1 minute'); /**/
    deadlock integer := (SELECT setting FROM pg_settings WHERE name = 'deadlock_timeout'); /**/
BEGIN
    LOOP
        BEGIN
            -- This lock delays no reader or writer. Autovacuum yields to it after deadlock_timeout.
            PERFORM set_config('lock_timeout', (deadlock + 1000)::text, true); /**/
            LOCK TABLE waybill.event, waybill.delivery IN SHARE UPDATE EXCLUSIVE MODE; /**/
            -- The next three waits end before PostgreSQL would end another transaction for a deadlock.
            PERFORM set_config('lock_timeout', LEAST(200, deadlock / 5 + 1)::text, true); /**/
            -- Fire locks event first, and a take locks delivery first. Takes can finish beside this lock.
            LOCK TABLE waybill.event IN EXCLUSIVE MODE; /**/
            LOCK TABLE waybill.delivery, waybill.event IN ACCESS EXCLUSIVE MODE; /**/
            EXIT; /**/
        EXCEPTION WHEN lock_not_available THEN
            IF clock_timestamp() > deadline THEN RAISE; END IF; /**/
            PERFORM pg_sleep(0.5 + random() / 2); /**/
        END; /**/
    END LOOP; /**/

    DROP TRIGGER IF EXISTS event_owed ON waybill.event; /**/
    CREATE TRIGGER event_owed AFTER DELETE ON waybill.event REFERENCING OLD TABLE AS deleted
        FOR EACH STATEMENT EXECUTE FUNCTION waybill.keep_owed_events(); /**/
    DROP TRIGGER IF EXISTS events_owed ON waybill.event; /**/
    CREATE TRIGGER events_owed AFTER TRUNCATE ON waybill.event
        FOR EACH STATEMENT EXECUTE FUNCTION waybill.keep_owed_events(); /**/
    ALTER TABLE waybill.delivery DROP CONSTRAINT IF EXISTS delivery_event_id_fkey; /**/
    INSERT INTO waybill.version SELECT '3' EXCEPT SELECT version FROM waybill.version; /**/

    PERFORM set_config('lock_timeout', callers, true); /**/
END $$;
