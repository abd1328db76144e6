//go:build system || soak

package upgrade_test

import (
	"database/sql"
	"slices"
	"strings"
)

// rows returns the sorted rows of a query, and fails the test if there are none.
func (b *testBundle) rows(text string) []string {
	b.Helper()
	found := b.query(text)
	if found == nil {
		b.Fatalf("no rows: %s", text)
	}
	return found
}

// query returns the sorted rows of a query, with a | between the values of each row.
func (b *testBundle) query(text string) (found []string) {
	b.Helper()
	rows, err := b.db.Query(b.sql(text))
	b.must(err)
	defer rows.Close()
	columns, _ := rows.Columns()
	for rows.Next() {
		values, into := make([]sql.NullString, len(columns)), []any{}
		for i := range values {
			into = append(into, &values[i])
		}
		b.must(rows.Scan(into...))
		var texts []string
		for _, value := range values {
			if !value.Valid {
				value.String = "NULL"
			}
			texts = append(texts, value.String)
		}
		found = append(found, strings.Join(texts, "|"))
	}
	b.must(rows.Err())
	slices.Sort(found)
	return found
}

// columns returns the quoted columns of each table, as the database lists them now. It leaves out the table of versions,
// because every migration adds a row to it.
func (b *testBundle) columns() map[string][]string {
	b.Helper()
	byTable := map[string][]string{}
	for _, row := range b.rows(map[string]string{
		"postgres": `SELECT 'waybill.' || table_name, quote_ident(column_name) FROM information_schema.columns
			WHERE table_schema = 'waybill' AND table_name <> 'version'`,
		"mysql": "SELECT table_name, concat('`', column_name, '`') FROM information_schema.columns " +
			"WHERE table_schema = DATABASE() AND table_name <> 'waybill_version'",
		"sqlite": `SELECT t.name, '"' || c.name || '"' FROM sqlite_schema AS t, pragma_table_info(t.name) AS c
			WHERE t.type = 'table' AND t.name NOT IN ('waybill_schema', 'sqlite_sequence')`,
	}[b.kind]) {
		table, column, _ := strings.Cut(row, "|")
		byTable[table] = append(byTable[table], column)
	}
	return byTable
}

// rowsOf returns the values of these columns in all rows, by table.
func (b *testBundle) rowsOf(columns map[string][]string) map[string][]string {
	b.Helper()
	byTable := map[string][]string{}
	for table, names := range columns {
		if text := "SELECT " + strings.Join(names, ", ") + " FROM " + table; strings.HasSuffix(table, "declaration") {
			byTable[table] = b.query(text + " WHERE kind <> 'store_id'") // each migration of other tables makes up its own
		} else {
			byTable[table] = b.query(text)
		}
	}
	return byTable
}

func (b *testBundle) allRows() map[string][]string {
	b.Helper()
	return b.rowsOf(b.columns())
}
