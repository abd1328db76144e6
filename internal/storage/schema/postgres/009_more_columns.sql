-- Further columns for the outcomes of deliveries. This step neither reads nor rewrites any rows.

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
            LOCK TABLE waybill.delivery, waybill.history, waybill.tally IN SHARE UPDATE EXCLUSIVE MODE; /**/
            -- The next three waits end before PostgreSQL would abort another transaction for a deadlock.
            PERFORM set_config('lock_timeout', LEAST(150, deadlock / 7 + 1)::text, true); /**/
            -- Acks and polls also lock delivery first, so the ones that are under way can finish.
            LOCK TABLE waybill.delivery, waybill.history, waybill.tally IN ACCESS EXCLUSIVE MODE; /**/
            EXIT; /**/
        EXCEPTION WHEN lock_not_available THEN
            IF clock_timestamp() > deadline THEN RAISE; END IF; /**/
            PERFORM pg_sleep(0.5 + random() / 2); /**/
        END; /**/
    END LOOP; /**/

    -- Set if the delivery ended because of ExpiresAfter. Release 0.9.0 only says so in the error.
    ALTER TABLE waybill.history ADD COLUMN IF NOT EXISTS has_expired boolean; /**/
    -- Deliveries that ended for that reason. The older column expired is about leases.
    ALTER TABLE waybill.tally ADD COLUMN IF NOT EXISTS expired_deliveries bigint NOT NULL DEFAULT 0; /**/
    -- Deliveries whose run ended in a cancellation.
    ALTER TABLE waybill.tally ADD COLUMN IF NOT EXISTS cancelled bigint NOT NULL DEFAULT 0; /**/
    -- Deliveries that were cancelled or replaced while they waited, between the sample of this minute and the next.
    ALTER TABLE waybill.tally ADD COLUMN IF NOT EXISTS withdrawn bigint NOT NULL DEFAULT 0; /**/
    -- Only without a receiver: the newest row of the history at the sample of this minute.
    ALTER TABLE waybill.tally ADD COLUMN IF NOT EXISTS history_id bigint; /**/
    -- Why the run was deferred: snoozed or unavailable. It is null for other deferrals.
    ALTER TABLE waybill.history ADD COLUMN IF NOT EXISTS deferred_as text; /**/
    -- The same for the last run, unless it counted as an attempt. Release 0.9.0 only clears deferred_at, so check both.
    ALTER TABLE waybill.delivery ADD COLUMN IF NOT EXISTS deferred_as text; /**/
    -- The end of the last snooze, from which the status counts the delivery's age.
    ALTER TABLE waybill.delivery ADD COLUMN IF NOT EXISTS snoozed_until timestamptz; /**/
    -- The first delivery of the last OnMany call that this one was part of.
    ALTER TABLE waybill.delivery ADD COLUMN IF NOT EXISTS leader_id bigint; /**/
    -- That delivery's claim. The call is running for as long as the claim holds it.
    ALTER TABLE waybill.delivery ADD COLUMN IF NOT EXISTS leader_claimed_at timestamptz; /**/
    -- After such a call has failed, the most events that a call with this delivery may have.
    ALTER TABLE waybill.delivery ADD COLUMN IF NOT EXISTS call_limit integer; /**/

    INSERT INTO waybill.version SELECT '9' EXCEPT SELECT version FROM waybill.version; /**/
    PERFORM set_config('lock_timeout', callers, true); /**/
END $$;
