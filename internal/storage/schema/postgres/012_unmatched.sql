-- The events that nobody has received, and the store's id. This step alters no existing table, and doesn't block Fire.

-- One row for each event that was fired without a receiver, or that one receiver has missed.
CREATE TABLE IF NOT EXISTS waybill.unmatched (
    event_id    bigint      NOT NULL,
    receiver    text        NOT NULL DEFAULT '', -- that has missed the event; empty if it had none
    cause       text        NOT NULL DEFAULT '', -- why that receiver has missed it
    name        text        NOT NULL,
    service     text        NOT NULL,            -- that has fired it; empty for a row from SQL
    recorded_at timestamptz NOT NULL,
    given_to    text        NOT NULL DEFAULT '', -- the receivers that have got it so far, as a JSON array
    given_hash  bigint      NOT NULL DEFAULT 0,  -- stands for given_to in the index
    given_at    timestamptz,                     -- when its first receiver got it, not counting those for "*"
    PRIMARY KEY (event_id, receiver),
    CONSTRAINT role_may_fire CHECK (has_any_column_privilege('waybill.event'::regclass, 'INSERT') OR
                                    has_any_column_privilege('waybill.delivery'::regclass, 'UPDATE'))
) WITH (autovacuum_vacuum_scale_factor = 0.02, vacuum_truncate = false); -- a truncation would block Fire
CREATE INDEX IF NOT EXISTS unmatched_group ON waybill.unmatched (receiver, cause, name, service, given_hash, event_id);

-- Fire writes this table, so roles that get the grants of an earlier release need it too. The constraint role_may_fire
-- limits the grant to those that may insert events or change deliveries.
GRANT INSERT ON waybill.unmatched TO PUBLIC;

-- The names whose unmatched events never run by themselves.
CREATE TABLE IF NOT EXISTS waybill.old_name (
    name    text NOT NULL,
    service text NOT NULL,
    PRIMARY KEY (name, service)
);

-- Roles get the rights that match those they have, so programs with narrow grants keep working.
DO $$
DECLARE
    statement text; /**/
BEGIN
    FOR statement IN
        SELECT 'GRANT ' || needed || ' TO ' || CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END
          FROM (VALUES
               ('SELECT', 'waybill.delivery', 'SELECT ON waybill.unmatched, waybill.old_name'),
               ('UPDATE', 'waybill.delivery', 'SELECT, INSERT, UPDATE, DELETE ON waybill.unmatched, waybill.old_name'),
               ('DELETE', 'waybill.history',  'SELECT, DELETE ON waybill.unmatched'),
               ('DELETE', 'waybill.history',  'SELECT, INSERT ON waybill.old_name')
               ) AS rule (had, had_on, needed)
          JOIN pg_class ON oid = had_on::regclass
          JOIN aclexplode(COALESCE(relacl, acldefault('r', relowner))) ON privilege_type = had
    LOOP
        EXECUTE statement; /**/
    END LOOP; /**/
END $$;

-- What earlier releases have found in table missed. Those events never run by themselves.
INSERT INTO waybill.unmatched (event_id, receiver, cause, name, service, recorded_at)
SELECT event_id, receiver, CASE kind WHEN 'unmatched' THEN '' ELSE kind END, m.event,
       COALESCE((SELECT service FROM waybill.event WHERE id = m.event_id), ''), recorded_at
  FROM waybill.missed AS m
 WHERE kind <> 'expected' AND (confirmed OR NOT EXISTS (SELECT 1 FROM waybill.declaration WHERE kind = 'receiver'))
   AND NOT EXISTS (SELECT 1 FROM waybill.version WHERE version = '12')
    ON CONFLICT DO NOTHING;
INSERT INTO waybill.old_name (name, service)
SELECT DISTINCT name, service FROM waybill.unmatched WHERE receiver = '' AND NOT EXISTS (SELECT 1 FROM waybill.version WHERE version = '12')
    ON CONFLICT DO NOTHING;
INSERT INTO waybill.declaration (kind, name, service, value, declared_at)
SELECT DISTINCT 'dismissed_always', event, '', 'true', now() FROM waybill.missed WHERE kind = 'expected'
   AND NOT EXISTS (SELECT 1 FROM waybill.version WHERE version = '12')
    ON CONFLICT DO NOTHING;

-- A random id, from which the store's fingerprint is made.
INSERT INTO waybill.declaration (kind, name, service, value, declared_at)
SELECT 'store_id', gen_random_uuid()::text, '', '', CURRENT_TIMESTAMP
 WHERE NOT EXISTS (SELECT 1 FROM waybill.declaration WHERE kind = 'store_id');

INSERT INTO waybill.version SELECT '12' EXCEPT SELECT version FROM waybill.version;
