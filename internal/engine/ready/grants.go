package ready

import (
	"fmt"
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

// Missing is the error for the rows of MissingSQL.
type Missing []string

func (m Missing) Error() string {
	return "permission denied, so this role cannot deliver: run as the owner: " + strings.Join(m, " ")
}
