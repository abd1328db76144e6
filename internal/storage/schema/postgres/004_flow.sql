-- The tables for order, limits and schedules. This step changes no other table, and blocks no writer.
--
-- A delivery that waits for the turn of its key is held. It is pending, and its available_at is a time
-- after the year 5000 that stands for the key. So index delivery_due has each key's rows in their order.
-- Column held_at is that time.

-- Declared rules, and the limits that operators have set.
CREATE TABLE IF NOT EXISTS waybill.flow (
    receiver   text        NOT NULL,
    scope      text        NOT NULL, -- declared, receiver, each_key or key
    held_at    timestamptz NOT NULL, -- of the key; otherwise the first instant of the year 5000
    rules      json        NOT NULL,
    changed_at timestamptz NOT NULL,
    seen_at    timestamptz NOT NULL, -- when a relay last declared the same
    PRIMARY KEY (receiver, held_at, scope)
);

-- One row for each key with deliveries. Only a claim writes it, under the lock of the receiver.
-- written_at is in the key, so that a lookup finds the current row before its deleted versions.
CREATE TABLE IF NOT EXISTS waybill.flow_key (
    receiver   text        NOT NULL,
    held_at    timestamptz NOT NULL, -- the first instant of the year 5000: the receiver's own row
    written_at timestamptz NOT NULL,
    turn_at    timestamptz NOT NULL, -- in the receiver's row: no key has an earlier turn
    waits      text        NOT NULL,
    state      json        NOT NULL,
    PRIMARY KEY (receiver, held_at, written_at)
) WITH (autovacuum_vacuum_scale_factor = 0.02);
CREATE INDEX IF NOT EXISTS flow_key_turn ON waybill.flow_key (receiver, turn_at) WHERE held_at > '5000-01-01 00:00:00+00';

-- A note makes the next claim look at a key. All programs insert notes, and only a claim deletes them.
CREATE TABLE IF NOT EXISTS waybill.flow_note (
    receiver text        NOT NULL,
    held_at  timestamptz NOT NULL,
    noted_at timestamptz NOT NULL,
    first_id bigint,      -- new held rows have at least this id
    until    timestamptz  -- a run has deferred the key
) WITH (autovacuum_vacuum_scale_factor = 0.02);
CREATE INDEX IF NOT EXISTS flow_note_order ON waybill.flow_note (receiver, noted_at);
-- Without this, a publication of all tables would refuse its deletes.
ALTER TABLE waybill.flow_note REPLICA IDENTITY FULL;

-- Fire locks the row of an ordered key until it commits, so the key's ids are in the order of the commits.
-- Receivers share it, because two events of one key could otherwise deadlock.
CREATE TABLE IF NOT EXISTS waybill.flow_lock (held_at timestamptz PRIMARY KEY);

-- One row for each schedule. The transaction that fires a time also advances fired_for.
CREATE TABLE IF NOT EXISTS waybill.schedule (
    name           text        PRIMARY KEY,
    version        bigint      NOT NULL, -- counts the writes; a write must match it
    fired_for      timestamptz,
    spec           text        NOT NULL, -- of the process that started last
    next_at        timestamptz NOT NULL, -- its first time that has not fired
    former_spec    text        NOT NULL, -- two releases can alternate
    former_next_at timestamptz
);

-- Roles get the rights that they have for deliveries, so programs with narrow grants keep working.
DO $$
DECLARE
    had record; /**/
BEGIN
    FOR had IN
        SELECT privilege_type AS privilege, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
          FROM pg_class, aclexplode(COALESCE(relacl, acldefault('r', relowner))) WHERE oid = 'waybill.delivery'::regclass
    LOOP
        IF had.privilege = 'SELECT' THEN
            EXECUTE 'GRANT SELECT ON waybill.flow, waybill.flow_key, waybill.flow_note, waybill.schedule TO ' || had.role; /**/
        ELSIF had.privilege = 'INSERT' THEN
            EXECUTE 'GRANT INSERT ON waybill.flow_note TO ' || had.role; /**/
            EXECUTE 'GRANT SELECT, INSERT, UPDATE ON waybill.flow_lock TO ' || had.role; /**/
            EXECUTE 'GRANT USAGE ON SEQUENCE waybill.delivery_id_seq TO ' || had.role; /**/
        ELSIF had.privilege = 'UPDATE' THEN
            EXECUTE 'GRANT SELECT, INSERT, UPDATE, DELETE ON waybill.flow, waybill.flow_key, waybill.flow_note, '
                 || 'waybill.flow_lock, waybill.schedule TO ' || had.role; /**/
        END IF; /**/
    END LOOP; /**/
END $$;

-- A copy of the older tables can have held rows without their keys.
INSERT INTO waybill.flow_note (receiver, held_at, noted_at, first_id)
SELECT receiver, available_at, now(), 0 FROM waybill.delivery
 WHERE status = 'pending' AND available_at > '5000-01-01 00:00:00+00' AND available_at < '8000-01-01 00:00:00+00' AND available_at > due_at
 GROUP BY 1, 2;

INSERT INTO waybill.version SELECT '4' EXCEPT SELECT version FROM waybill.version;
