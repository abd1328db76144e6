-- Columns for nested batches, for cancelling a batch, and for failure events.
-- This step rewrites no rows, and the only table that it reads is batch.

-- While this step waits for a lock, every Fire waits behind it. So each try is short, and releases its locks if it
-- fails. It gives up after the caller's lock_timeout, or after a minute if there is none.
DO $$
DECLARE
    callers  text := current_setting('lock_timeout'); /**/
    deadline timestamptz := clock_timestamp() + COALESCE(NULLIF(callers::interval, '0'), '1 minute'); /**/
    deadlock integer := (SELECT setting FROM pg_settings WHERE name = 'deadlock_timeout'); /**/
BEGIN
    LOOP
        BEGIN
            -- This lock doesn't delay readers or writers. Autovacuum yields to it after deadlock_timeout.
            PERFORM set_config('lock_timeout', (deadlock + 1000)::text, true); /**/
            LOCK TABLE waybill.delivery, waybill.history, waybill.batch, waybill.batch_member IN SHARE UPDATE EXCLUSIVE MODE; /**/
            -- The next four waits end before PostgreSQL would abort another transaction for a deadlock.
            PERFORM set_config('lock_timeout', LEAST(150, deadlock / 7 + 1)::text, true); /**/
            -- Acks and polls also lock delivery first, so the ones that are under way can finish.
            LOCK TABLE waybill.delivery, waybill.history, waybill.batch, waybill.batch_member IN ACCESS EXCLUSIVE MODE; /**/
            EXIT; /**/
        EXCEPTION WHEN lock_not_available THEN
            IF clock_timestamp() > deadline THEN RAISE; END IF; /**/
            PERFORM pg_sleep(0.5 + random() / 2); /**/
        END; /**/
    END LOOP; /**/

    -- The batch that this one is nested in.
    ALTER TABLE waybill.batch ADD COLUMN IF NOT EXISTS parent_id bigint; /**/
    CREATE INDEX IF NOT EXISTS batch_parent ON waybill.batch (parent_id, id) WHERE parent_id IS NOT NULL; /**/
    -- A JSON array of the receivers whose deliveries count. Null means all of them.
    ALTER TABLE waybill.batch ADD COLUMN IF NOT EXISTS receivers text; /**/
    -- Replaces the batch's list for this member: the completion event of a nested batch, or after a receiver was renamed.
    ALTER TABLE waybill.batch_member ADD COLUMN IF NOT EXISTS receivers text; /**/

    -- Set together with cancelled_at if the run may finish, but must not be repeated.
    ALTER TABLE waybill.delivery ADD COLUMN IF NOT EXISTS may_finish boolean; /**/

    -- The name of the failure event that was fired together with this failure.
    ALTER TABLE waybill.history ADD COLUMN IF NOT EXISTS failure_event text; /**/
    -- Whether a failure event was due that no receiver got. Older releases leave it null, and only say so in the error.
    ALTER TABLE waybill.history ADD COLUMN IF NOT EXISTS failure_unreceived boolean; /**/

    INSERT INTO waybill.version SELECT '8' EXCEPT SELECT version FROM waybill.version; /**/
    PERFORM set_config('lock_timeout', callers, true); /**/
END $$;
