-- Columns for cancelling a run and for the due time of an incoming row, and what ORMs need to insert such a row.
-- This step rewrites no rows, and reads only those of table incoming.

-- An older relay does not know due_at, but it tries no row before its retry_at. So retry_at is never before due_at.
-- Newer relays fire the row at once, unless it has an error, and make its deliveries wait.
CREATE OR REPLACE FUNCTION waybill.complete_incoming() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    -- ORMs write NULL for a field without a value.
    NEW.inserted_at := COALESCE(NEW.inserted_at, now()); /**/
    IF NEW.due_at IS DISTINCT FROM OLD.due_at THEN -- also in an INSERT
        NEW.error := NULL; /**/
        NEW.retry_at := NULL; /**/
    END IF; /**/
    IF NEW.due_at > now() THEN
        NEW.retry_at := GREATEST(NEW.retry_at, LEAST(NEW.due_at, '9999-01-01 00:00:00+00')); /**/
    END IF; /**/
    RETURN NEW; /**/
END $$;

-- The placeholder of a subscriber's delivery waits for the due time too. An older relay would move it back to the
-- first instant of the year 5000 at its start, which makes it new, and then run it at once.
CREATE OR REPLACE FUNCTION waybill.keep_due_time() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('UPDATE %I.delivery SET available_at = due_at WHERE id = $1', TG_TABLE_SCHEMA) USING NEW.id; /**/
    RETURN NULL; /**/
END $$;

-- Fire waits behind a request for a lock. So each try is short, and releases its locks if it fails.
-- The tries end after the caller's lock_timeout, or after a minute if there is none.
DO $$
DECLARE
    callers  text := current_setting('lock_timeout'); /**/
    deadline timestamptz := clock_timestamp() + COALESCE(NULLIF(callers::interval, '0'), '1 minute'); /**/
    deadlock integer := (SELECT setting FROM pg_settings WHERE name = 'deadlock_timeout'); /**/
    granting text; /**/
BEGIN
    LOOP
        BEGIN
            -- This lock delays no reader or writer. Autovacuum yields to it after deadlock_timeout.
            PERFORM set_config('lock_timeout', (deadlock + 1000)::text, true); /**/
            LOCK TABLE waybill.incoming, waybill.event, waybill.delivery IN SHARE UPDATE EXCLUSIVE MODE; /**/
            -- The next four waits end before PostgreSQL would end another transaction for a deadlock.
            PERFORM set_config('lock_timeout', LEAST(150, deadlock / 7 + 1)::text, true); /**/
            -- A relay locks incoming first. Fire goes on while the index is built.
            ALTER TABLE waybill.incoming ADD COLUMN IF NOT EXISTS due_at timestamptz; /**/
            CREATE INDEX IF NOT EXISTS incoming_next ON waybill.incoming (id)
                WHERE retry_at IS NULL OR error IS NULL AND due_at IS NOT NULL; /**/
            -- Fire locks event first, and a take locks delivery first. Takes can finish beside this lock.
            LOCK TABLE waybill.event IN EXCLUSIVE MODE; /**/
            LOCK TABLE waybill.delivery, waybill.event IN ACCESS EXCLUSIVE MODE; /**/
            EXIT; /**/
        EXCEPTION WHEN lock_not_available THEN
            IF clock_timestamp() > deadline THEN RAISE; END IF; /**/
            PERFORM pg_sleep(0.5 + random() / 2); /**/
        END; /**/
    END LOOP; /**/

    -- When an operator asked to cancel the run. Otherwise null.
    ALTER TABLE waybill.delivery ADD COLUMN IF NOT EXISTS cancelled_at timestamptz; /**/
    -- The due_at of the event's incoming row, for the deliveries that a subscriber or a replay adds later.
    -- It has another name, because due_at would be ambiguous in the joins of older releases.
    ALTER TABLE waybill.event ADD COLUMN IF NOT EXISTS not_before timestamptz; /**/

    DROP TRIGGER IF EXISTS delivery_not_early ON waybill.delivery; /**/
    CREATE TRIGGER delivery_not_early AFTER UPDATE OF available_at ON waybill.delivery FOR EACH ROW
        WHEN (NEW.available_at = '5000-01-01 00:00:00+00' AND NEW.attempts = 0
              AND OLD.available_at = OLD.due_at AND OLD.available_at < NEW.available_at)
        EXECUTE FUNCTION waybill.keep_due_time(); /**/

    -- Older relays can use incoming_next instead.
    DROP INDEX IF EXISTS waybill.incoming_waiting; /**/
    DROP TRIGGER IF EXISTS incoming_completed ON waybill.incoming; /**/
    CREATE TRIGGER incoming_completed BEFORE INSERT OR UPDATE OF inserted_at, retry_at ON waybill.incoming FOR EACH ROW
        WHEN (NEW.due_at IS NOT NULL OR NEW.inserted_at IS NULL) EXECUTE FUNCTION waybill.complete_incoming(); /**/
    DROP TRIGGER IF EXISTS incoming_moved ON waybill.incoming; /**/
    CREATE TRIGGER incoming_moved BEFORE UPDATE OF due_at ON waybill.incoming FOR EACH ROW
        EXECUTE FUNCTION waybill.complete_incoming(); /**/

    -- ORMs add RETURNING for the columns that the database fills. A producer still cannot read the events of others.
    FOR granting IN
        SELECT DISTINCT 'GRANT ' || needed || ' TO ' || CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END
          FROM (SELECT relacl FROM pg_class WHERE oid = 'waybill.incoming'::regclass
                 UNION ALL
                SELECT attacl FROM pg_attribute WHERE attrelid = 'waybill.incoming'::regclass) AS rights (list)
         CROSS JOIN aclexplode(list)
          JOIN (VALUES ('INSERT', 'SELECT (id, inserted_at) ON waybill.incoming'),
                       ('DELETE', 'UPDATE (not_before) ON waybill.event')) AS rule (had, needed) ON privilege_type = had
    LOOP
        EXECUTE granting; /**/
    END LOOP; /**/

    INSERT INTO waybill.version SELECT '6' EXCEPT SELECT version FROM waybill.version; /**/
    PERFORM set_config('lock_timeout', callers, true); /**/
END $$;
