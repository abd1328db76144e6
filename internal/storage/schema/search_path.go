package schema

import "fmt"

// Waybill's statements always name their schema, but an application's usually leave that to the search_path. By default,
// PostgreSQL first searches the schema that has the name of the role. If that is Waybill's, its tables hide the
// application's tables of the same names, and the application's new tables are created there. CREATE TABLE IF NOT EXISTS
// then even makes an empty twin of a table that exists further down the path.
//
// That accident happens to the role that is named like the schema, so this only reads its path and the session's. A
// database can have thousands of other roles. One that names the schema in its path wants its tables there, as a tenant
// does, so twins and new tables don't count for it. Neither does the table of a migration tool, which each tenant has.
//
// The advice moves the schema to the end of the path, so that the role still finds any tables that it has created there.
const searchPathsSQL = `
    WITH roles AS MATERIALIZED (
        SELECT oid AS role, rolname, ARRAY(
               SELECT nspname FROM regexp_matches(CASE rolname WHEN current_user THEN current_setting('search_path') ELSE COALESCE(
                      (SELECT substr(setting, 13) FROM pg_db_role_setting, unnest(setconfig) AS setting
                        WHERE setting LIKE 'search_path=%%' AND setrole IN (0, r.oid)
                          AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
                        ORDER BY setrole DESC, setdatabase DESC LIMIT 1),
                      (SELECT CASE source WHEN 'configuration file' THEN reset_val ELSE boot_val END
                         FROM pg_settings WHERE name = 'search_path')) END,
                      '"([^"]*)"|([^ ,]+)', 'g') WITH ORDINALITY AS entries (entry, place)
                 JOIN pg_namespace ON nspname = COALESCE(NULLIF(COALESCE(entry[1], lower(entry[2])), '$user'), rolname)
                ORDER BY place) AS path
          FROM pg_roles AS r
         WHERE rolname = current_user OR (rolname = '%[1]s' AND rolcanlogin AND has_database_privilege(oid, current_database(), 'CONNECT'))
    ), collected AS (
        SELECT relname FROM pg_class
         WHERE relnamespace = to_regnamespace('"%[1]s"') AND relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND relname NOT IN (%[2]s)
           AND NOT (relkind = 'S' AND oid IN (SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype IN ('a', 'i'))))
    SELECT rolname::text AS role, has_schema_privilege(role, to_regnamespace('"%[1]s"'), 'USAGE') AS has_usage,
           path[1] = '%[1]s' AND rolname = '%[1]s' AS is_first, hidden, twins,
           (SELECT COALESCE(string_agg(quote_ident(relname), ', ' ORDER BY relname), '') FROM collected) AS collected,
           (SELECT format('ALTER ROLE %%I IN DATABASE %%I SET search_path = %%s, %%I', rolname, current_database(),
                          COALESCE(string_agg(quote_ident(other), ', '), 'public'), '%[1]s')
              FROM unnest(array_remove(path, '%[1]s')) AS other) AS fix
      FROM roles, LATERAL (
           SELECT COALESCE(string_agg(name, ', ' ORDER BY name) FILTER (WHERE is_own), '') AS hidden,
                  COALESCE(string_agg(name, ', ' ORDER BY name) FILTER (WHERE NOT is_own AND rolname = '%[1]s'), '') AS twins
             FROM (SELECT DISTINCT ON (relname) format('%%I.%%I', nspname, relname) AS name, c.oid, relname IN (%[2]s) AS is_own,
                          array_position(path, nspname) AS place
                     FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = relnamespace
                    WHERE nspname = ANY(array_remove(path, '%[1]s')) AND relkind IN ('r', 'p', 'v', 'm', 'f')
                      AND relname = ANY(ARRAY[%[2]s]::name[] || ARRAY(
                          SELECT relname FROM collected WHERE relname !~ 'migrations$|^(goose_db|schema|alembic)_version$|^flyway_'))
                    ORDER BY relname, place) AS otherwise_found
            WHERE place > array_position(path, '%[1]s') AND has_any_column_privilege(role, oid,
                  CASE rolname WHEN current_user THEN 'SELECT, INSERT, UPDATE' ELSE 'INSERT, UPDATE' END)) AS behind
     WHERE '%[1]s' = ANY(path)
     ORDER BY rolname`

// SearchPathsSQL returns a row for each of those two roles whose search_path includes the schema. The columns are:
//
//   - role, and has_usage, which is false while PostgreSQL skips the schema for lack of a grant
//   - is_first: the role creates its tables in the schema
//   - hidden: the tables further down the path that have the names of Waybill's, in the newest format. For another role
//     than the session's, only those that it may write to count.
//   - twins: the tables further down the path that have the names of other tables in the schema
//   - collected: the tables in the schema that aren't Waybill's, and the sequences that wouldn't move with a table
//   - fix: the statement that corrects the path
func (p Postgres) SearchPathsSQL() string {
	var tables []string
	for _, c := range postgresCreations() {
		if c.kind == "table" {
			tables = append(tables, c.name)
		}
	}
	return fmt.Sprintf(searchPathsSQL, p, literals(tables))
}

// checkSearchPathsSQL precedes a first install. It is SQL so that the application's own migration tool runs it too. The
// empty comments keep such tools from splitting it at a semicolon.
const checkSearchPathsSQL = `-- This stops the migration if Waybill's tables would hide yours.
DO $$
DECLARE
    reached record; /**/
BEGIN
    FOR reached IN%[2]s
    LOOP
        IF reached.hidden <> '' THEN
            RAISE 'the schema %[1]s would hide %% from the role %%: choose another namespace, or put the schema last in that role''s search_path, as with %%',
                reached.hidden, reached.role, reached.fix; /**/
        ELSIF reached.is_first THEN
            RAISE WARNING 'the role %% will create its own tables in the schema %[1]s: put the schema last in its search_path, as with %%',
                reached.role, reached.fix; /**/
        END IF; /**/
    END LOOP; /**/
EXCEPTION WHEN insufficient_privilege THEN -- some administrators revoke parts of the catalog
END $$;

`
