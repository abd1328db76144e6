-- Tables for schedules with keys and for shared rates. This step changes no other table, and blocks no writer.

-- One row for each key of a schedule. It has no payload, because the program's function builds the event.
CREATE TABLE IF NOT EXISTS waybill.schedule_key (
    schedule   text NOT NULL,
    key        text NOT NULL,
    spec       text NOT NULL,
    changed_at timestamptz, -- the spec has no times before this
    next_at    timestamptz, -- the first time that has not fired; it can belong to the previous spec
    try_at     timestamptz, -- next_at, or later after a failure
    fired_for  timestamptz, -- the latest time that has fired
    error      text,        -- why next_at has not fired
    PRIMARY KEY (schedule, key)
) WITH (autovacuum_vacuum_scale_factor = 0.02);
-- The condition keeps the planner from looking up a key in this index while it thinks that the table is small.
CREATE INDEX IF NOT EXISTS schedule_key_due ON waybill.schedule_key (schedule, try_at) WHERE try_at IS NOT NULL;
CREATE INDEX IF NOT EXISTS schedule_key_failing ON waybill.schedule_key (schedule, next_at) WHERE error IS NOT NULL;

-- The balance of a rate that several receivers share. Only a claim writes a row, under the lock of the name.
-- A missing row has the whole burst.
CREATE TABLE IF NOT EXISTS waybill.shared_rate (
    name    text             NOT NULL,
    held_at timestamptz      NOT NULL, -- the key, as in flow_key; the first instant of the year 5000 for all keys together
    free    double precision NOT NULL, -- runs that may start; negative while receivers have reserved later ones
    free_at timestamptz      NOT NULL,
    full_at timestamptz      NOT NULL, -- from then on, a prune can delete the row
    PRIMARY KEY (name, held_at)
) WITH (fillfactor = 50, autovacuum_vacuum_scale_factor = 0.02);

-- Roles get the rights that match those they have, so programs with narrow grants can use the new tables.
DO $$
DECLARE
    statement text; /**/
BEGIN
    FOR statement IN
        SELECT 'GRANT ' || needed || ' TO ' || CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END
          FROM (VALUES
               ('SELECT', 'waybill.delivery', 'SELECT ON waybill.schedule_key, waybill.shared_rate'),
               ('INSERT', 'waybill.delivery', 'SELECT, INSERT, UPDATE, DELETE ON waybill.schedule_key'),
               ('UPDATE', 'waybill.delivery', 'SELECT, INSERT, UPDATE, DELETE ON waybill.schedule_key, waybill.shared_rate'),
               ('DELETE', 'waybill.history',  'SELECT, UPDATE, DELETE ON waybill.shared_rate')
               ) AS rule (had, had_on, needed)
          JOIN pg_class ON oid = had_on::regclass
          JOIN aclexplode(COALESCE(relacl, acldefault('r', relowner))) ON privilege_type = had
    LOOP
        EXECUTE statement; /**/
    END LOOP; /**/
END $$;

INSERT INTO waybill.version SELECT '10' EXCEPT SELECT version FROM waybill.version;
