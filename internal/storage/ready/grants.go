package ready

import (
	"fmt"
	"slices"
	"strings"
)

// Grant is a privilege on a table of PostgreSQL, with the roles that cannot deliver without it.
type Grant struct {
	Roles            Role
	Privilege, Table string
}

// MissingSQL returns a query for the GRANT statements that the current user lacks. The schema is $1.
// It accepts privileges on single columns. INSERT includes the sequence of a serial column.
func MissingSQL(grants []Grant, role Role) string {
	var rows []string
	for _, grant := range grants {
		if role.Has(grant.Roles) {
			rows = append(rows, fmt.Sprintf("('%s', '%s')", grant.Privilege, grant.Table))
		}
	}
	return `
WITH needed AS (
    SELECT privilege, format('%I.%I', $1::text, name) AS name
      FROM (VALUES ` + strings.Join(rows, ", ") + `) AS v (privilege, name))
SELECT format('GRANT %s ON %s TO %I;', privilege, name, current_user) FROM needed
 WHERE NOT CASE privilege WHEN 'DELETE' THEN has_table_privilege(name, privilege)
                          ELSE has_any_column_privilege(name, privilege) END
 UNION ALL
SELECT format('GRANT USAGE ON SEQUENCE %s TO %I;', ids, current_user)
  FROM needed JOIN pg_attribute ON attrelid = name::regclass AND atthasdef,
       pg_get_serial_sequence(name, attname) AS ids
 WHERE privilege = 'INSERT' AND NOT has_sequence_privilege(ids, 'USAGE, UPDATE')`
}

// Missing is the error for missing grants. It has the statements that add them, such as the rows of MissingSQL.
type Missing []string

func (m Missing) Error() string {
	return "permission denied, so this role cannot deliver: run as the owner: " + strings.Join(m, " ")
}

// Row-level security causes no error in a read. The rows only seem to be missing. Waybill cannot
// know which rows the condition of a policy passes, so it accepts only the condition "true".

// Hidden says that row-level security can hide rows of a table from a role, or refuse its writes.
type Hidden struct {
	Role, Table, Privilege string
	Policy                 string // that has a condition; empty if no policy passes any row
	Remedy                 string // a statement for the table's owner
}

// HiddenSQL returns the fields of Hidden for the tables $2 in the schema $1. It looks at the current
// user, and at each role that can log in and may update the table $3, unless that is empty.
// Each cause has a row, so that the remedies together end the problem.
const HiddenSQL = `
WITH secured AS MATERIALIZED (
    SELECT c.oid, relname, relowner, relforcerowsecurity, relnamespace
      FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = relnamespace
     WHERE nspname = $1::text AND relname = ANY($2::text[]) AND relrowsecurity
)
SELECT rolname::text, relname::text, privilege, policy, remedy
  FROM secured AS t
 CROSS JOIN pg_roles AS r
 CROSS JOIN (VALUES ('SELECT', 'r'), ('INSERT', 'a'), ('UPDATE', 'w'), ('DELETE', 'd')) AS v (privilege, command)
 CROSS JOIN LATERAL (
       SELECT bool_or(passes) FILTER (WHERE polpermissive) AS open,
              min(polname::text) FILTER (WHERE polpermissive AND NOT passes) AS conditional,
              array_agg(polname::text) FILTER (WHERE NOT polpermissive AND NOT passes) AS restricting
         FROM pg_policy, pg_get_expr(polqual, polrelid) AS reads, pg_get_expr(polwithcheck, polrelid) AS writes,
              LATERAL (SELECT CASE privilege WHEN 'INSERT' THEN COALESCE(writes, reads) = 'true'
                                             WHEN 'UPDATE' THEN reads = 'true' AND COALESCE(writes, reads) = 'true'
                                             ELSE reads = 'true' END) AS p (passes)
        WHERE polrelid = t.oid AND polcmd::text IN ('*', command)
          AND EXISTS (SELECT FROM unnest(polroles) AS member_of
                       WHERE CASE member_of WHEN 0 THEN true ELSE pg_has_role(r.oid, member_of, 'USAGE') END)) AS policies
 CROSS JOIN LATERAL (
       SELECT name, format('DROP POLICY %I ON %I.%I;', name, $1::text, relname) FROM unnest(restricting) AS name
        UNION ALL
       SELECT COALESCE(conditional, ''),
              format('CREATE POLICY %I ON %I.%I TO %I USING (true);', 'waybill_' || rolname, $1::text, relname, rolname)
        WHERE open IS NOT TRUE) AS causes (policy, remedy)
 WHERE (rolname = current_user OR rolcanlogin AND has_table_privilege(r.oid,
           (SELECT oid FROM pg_class WHERE relnamespace = t.relnamespace AND relname = $3::text), 'UPDATE'))
   AND NOT rolsuper AND NOT rolbypassrls AND (relforcerowsecurity OR NOT pg_has_role(r.oid, relowner, 'USAGE'))
   AND CASE privilege WHEN 'DELETE' THEN has_table_privilege(r.oid, t.oid, privilege)
                      ELSE has_any_column_privilege(r.oid, t.oid, privilege) END
 ORDER BY 1, 2, 3, 4`

// Tables returns the tables of grants.
func Tables(grants []Grant) (tables []string) {
	for _, grant := range grants {
		tables = append(tables, grant.Table)
	}
	return tables
}

// CheckHidden returns an error if row-level security concerns a grant that the role needs. A table
// without a policy counts as a missing grant. A policy with a condition may pass all rows, so the
// process is not ready but delivers.
func CheckHidden(all []Hidden, grants []Grant, role Role) error {
	all = slices.DeleteFunc(slices.Clone(all), func(h Hidden) bool {
		return !slices.ContainsFunc(grants, func(g Grant) bool {
			return role.Has(g.Roles) && g.Table == h.Table && g.Privilege == h.Privilege
		})
	})
	if len(all) == 0 {
		return nil
	}
	text, remedy := DescribeHidden(all)
	if slices.ContainsFunc(all, func(h Hidden) bool { return h.Policy == "" }) {
		return fmt.Errorf("%s: %w", text, Missing{remedy})
	}
	return Busy{fmt.Errorf("%s: run as the owner: %s", text, remedy)}
}

// DescribeHidden names each role and table once. remedy has the statements for the owner.
func DescribeHidden(all []Hidden) (text, remedy string) {
	var texts, remedies []string
	for _, h := range all {
		if slices.Contains(remedies, h.Remedy) {
			continue
		}
		remedies = append(remedies, h.Remedy)
		if h.Policy == "" {
			texts = append(texts, fmt.Sprintf("table %s has no policy for role %s", h.Table, h.Role))
		} else {
			texts = append(texts,
				fmt.Sprintf("policy %s of table %s can hide rows from role %s", h.Policy, h.Table, h.Role))
		}
	}
	return "row-level security: " + strings.Join(texts, ", "), strings.Join(remedies, " ")
}
