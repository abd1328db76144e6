-- What belongs to which service. This step neither reads nor rewrites any rows.

-- One row for each fact that a service has declared, and that other programs have to follow.
CREATE TABLE IF NOT EXISTS waybill.declaration (
    kind        text        NOT NULL,
    name        text        NOT NULL,
    service     text        NOT NULL, -- that has declared it
    value       text        NOT NULL, -- its meaning depends on the kind
    declared_at timestamptz NOT NULL,
    PRIMARY KEY (kind, name)
);

-- Each Fire follows these facts, so roles with the grants of an earlier release need them too. They are names and times.
GRANT SELECT ON waybill.declaration TO PUBLIC;

-- Roles get the rights that match those they have, so programs with narrow grants keep working. The last rule is for a
-- Fire with ordered keys, which checks whether an earlier event of its key is still unplanned.
DO $$
DECLARE
    statement text; /**/
BEGIN
    FOR statement IN
        SELECT 'GRANT ' || needed || ' TO ' || CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END
          FROM (VALUES
               ('UPDATE', 'waybill.delivery', 'SELECT, INSERT, UPDATE, DELETE ON waybill.declaration'),
               ('DELETE', 'waybill.history',  'SELECT, INSERT ON waybill.declaration'),
               ('INSERT', 'waybill.flow_lock', 'SELECT (id, receiver, target, status, available_at) ON waybill.delivery')
               ) AS rule (had, had_on, needed)
          JOIN pg_class ON oid = had_on::regclass
          JOIN aclexplode(COALESCE(relacl, acldefault('r', relowner))) ON privilege_type = had
    LOOP
        EXECUTE statement; /**/
    END LOOP; /**/
END $$;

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
            LOCK TABLE waybill.event IN SHARE UPDATE EXCLUSIVE MODE; /**/
            -- The next wait ends before PostgreSQL would abort another transaction for a deadlock.
            PERFORM set_config('lock_timeout', LEAST(150, deadlock / 7 + 1)::text, true); /**/
            LOCK TABLE waybill.event IN ACCESS EXCLUSIVE MODE; /**/
            EXIT; /**/
        EXCEPTION WHEN lock_not_available THEN
            IF clock_timestamp() > deadline THEN RAISE; END IF; /**/
            PERFORM pg_sleep(0.5 + random() / 2); /**/
        END; /**/
    END LOOP; /**/

    -- The service that has fired the event. It is null for SQL, for an operator, and for release 0.14.0.
    ALTER TABLE waybill.event ADD COLUMN IF NOT EXISTS service text; /**/

    -- The default method, pglz, takes most of the server's time for a large payload. This only affects new rows.
    -- PostgreSQL 13 doesn't have the setting, and a server can be built without lz4.
    IF EXISTS (SELECT FROM pg_settings WHERE name = 'default_toast_compression' AND 'lz4' = ANY(enumvals)) THEN
        EXECUTE 'ALTER TABLE waybill.event ALTER COLUMN payload SET COMPRESSION lz4'; /**/
    END IF; /**/

    INSERT INTO waybill.version SELECT '11' EXCEPT SELECT version FROM waybill.version; /**/
    PERFORM set_config('lock_timeout', callers, true); /**/
END $$;
