-- New columns. This step reads and rewrites no rows.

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
            LOCK TABLE waybill.delivery IN SHARE UPDATE EXCLUSIVE MODE; /**/
            -- The next wait ends before PostgreSQL would end another transaction for a deadlock.
            PERFORM set_config('lock_timeout', LEAST(200, deadlock / 5 + 1)::text, true); /**/
            LOCK TABLE waybill.delivery IN ACCESS EXCLUSIVE MODE; /**/
            EXIT; /**/
        EXCEPTION WHEN lock_not_available THEN
            IF clock_timestamp() > deadline THEN RAISE; END IF; /**/
            PERFORM pg_sleep(0.5 + random() / 2); /**/
        END; /**/
    END LOOP; /**/

    -- When an operator asked to cancel the run. Otherwise null.
    ALTER TABLE waybill.delivery ADD COLUMN IF NOT EXISTS cancelled_at timestamptz; /**/
    INSERT INTO waybill.version SELECT '6' EXCEPT SELECT version FROM waybill.version; /**/

    PERFORM set_config('lock_timeout', callers, true); /**/
END $$;
