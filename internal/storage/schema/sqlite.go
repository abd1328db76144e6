package schema

import (
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// SQLite is a valid namespace in SQLite.
type SQLite string

// Steps returns the steps after a format.
func (s SQLite) Steps(from int) []Step { return steps("sqlite", from, s.named) }

func (s SQLite) named(text string) string {
	return strings.ReplaceAll(text, "waybill_", string(s)+"_")
}

// sqliteVersion returns the row of a format in table waybill_schema. Programs of format 2 look for 4.
func sqliteVersion(format int) string { return strconv.Itoa(format + 2) }

// sqliteRequired are the tables, and the indexes that are unique or that statements name.
const sqliteRequired = `waybill_event waybill_delivery waybill_history waybill_tally waybill_process waybill_pause waybill_schema
	waybill_event_dedupe_key waybill_event_keep waybill_history_failed sqlite_autoindex_waybill_delivery_1
	waybill_delivery_due waybill_delivery_retrying waybill_delivery_claimed
	waybill_delivery_unique_key_1 waybill_delivery_unique_key_2`

var addColumn = regexp.MustCompile(`(?m)^ALTER TABLE (\w+) ADD COLUMN (\w+) .*;$`)

// Repeatable returns the SQL of a step without the columns that exist, because SQLite has no ADD COLUMN IF NOT EXISTS.
func Repeatable(step Step, query Query) (string, error) {
	text := step.SQL
	for _, added := range addColumn.FindAllStringSubmatch(text, -1) {
		columns, err := query(`SELECT name FROM pragma_table_info('` + added[1] + `')`)
		if err != nil {
			return "", err
		}
		if slices.Contains(columns, added[2]) {
			text = strings.Replace(text, added[0], "", 1)
		}
	}
	return text, nil
}

// Inspect returns an error if no migration can make the tables usable.
func (s SQLite) Inspect(query Query) (State, error) {
	state := State{Newest: newest("sqlite")}
	if err := s.readClashes(query, &state); err != nil {
		return state, err
	}
	found, err := query(`SELECT name FROM sqlite_schema`)
	if err != nil {
		return state, err
	}
	required := strings.Fields(s.named(sqliteRequired))
	if !slices.Contains(found, s.named("waybill_schema")) {
		if slices.Contains(found, s.named("waybill_delivery")) {
			return state, requireAll(required, found)
		}
		// Format 1 has no namespace, and the application can have tables with the same names.
		columns, err := query(`SELECT name FROM pragma_table_info('delivery')`)
		if slices.Contains(columns, "handed_off_at") && slices.Contains(columns, "target_digest") {
			state.Format = 1
		}
		return state, err
	}
	if err := state.readVersions(query, s.named("waybill_schema"), sqliteVersion); err != nil {
		return state, err
	}
	if err := requireAll(required, found); err != nil {
		return state, err
	}
	state.lowerFormat(inNamespace(additionsOf(sqliteCreations(), "table", "index", "trigger"), s.named), found)
	if err := state.checkAdopted(); err != nil {
		return state, err
	}
	repairs, err := s.sequenceRepairs(query, slices.DeleteFunc(found, state.isForeign))
	state.Repairs = append(state.Repairs, repairs...)
	return state, err
}

func (s SQLite) sequenceRepairs(query Query, found []string) (repairs []Repair, err error) {
	for _, sequence := range sequences {
		if !slices.Contains(found, s.named("waybill_"+sequence.table)) { // an older format lacks it
			continue
		}
		var ids []string
		for _, use := range sequence.uses { // without the subquery, SQLite reads all rows for the condition around it
			ids = append(ids, fmt.Sprintf("SELECT (SELECT max(%s) FROM waybill_%s) AS id", use.name, use.table))
		}
		highest, err := query(s.named(fmt.Sprintf(sqliteBehindSQL, sequence.table, strings.Join(ids, " UNION ALL "))))
		if err != nil {
			return nil, err
		}
		for _, id := range highest {
			advance := s.named(fmt.Sprintf(sqliteAdvanceSQL, sequence.table, id))
			repairs = append(repairs, Repair{sequenceBehind(sequence.table), advance, sequence.table})
		}
	}
	return repairs, nil
}

// sqliteBehindSQL returns the highest id if the sequence is behind it. A restore can add a second
// row for a table, and SQLite uses the first.
const sqliteBehindSQL = `
SELECT id FROM (%[2]s) WHERE id > COALESCE((SELECT seq FROM sqlite_sequence WHERE name = 'waybill_%[1]s'), 0) ORDER BY id DESC LIMIT 1`

const sqliteAdvanceSQL = `
DELETE FROM sqlite_sequence WHERE name = 'waybill_%[1]s';
INSERT INTO sqlite_sequence VALUES ('waybill_%[1]s', %[2]s);`

// Reader is a database or a transaction of database/sql.
type Reader interface {
	QueryContext(ctx context.Context, text string, args ...any) (*sql.Rows, error)
}

// QueryOf returns a Query that runs on db.
func QueryOf(ctx context.Context, db Reader) Query {
	return func(text string) (found []string, err error) {
		rows, err := db.QueryContext(ctx, text)
		if err != nil {
			return nil, err
		}
		defer rows.Close()
		for rows.Next() {
			var value string
			if err := rows.Scan(&value); err != nil {
				return nil, err
			}
			found = append(found, value)
		}
		return found, rows.Err()
	}
}
