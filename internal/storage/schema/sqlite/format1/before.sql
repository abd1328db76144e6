-- This fails if another table refers to the tables of format 1. Dropping them could delete its rows.
CREATE TABLE waybill_references (
    found INTEGER CONSTRAINT "another table has a foreign key to event or delivery: remove that key and migrate again" CHECK (found = 0)
);
INSERT INTO waybill_references
SELECT count(*) FROM sqlite_schema AS t, pragma_foreign_key_list(t.name) AS k
 WHERE t.type = 'table' AND t.name <> 'delivery' AND lower(k."table") IN ('event', 'delivery', 'lane_pause');
DROP TABLE waybill_references;
