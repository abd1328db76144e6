package schema

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// MySQL is a valid namespace in MySQL and MariaDB.
type MySQL string

// Steps returns the steps after a format, as scripts that are safe to repeat. Each one must run in a single session.
func (m MySQL) Steps(from int) []Step {
	return steps("mysql", from, func(text string) string { return addIfMissing(m.named(text)) })
}

func (m MySQL) named(text string) string { return strings.ReplaceAll(text, "waybill_", string(m)+"_") }

// Statements returns the statements of the steps after a format. Unlike in Steps, one that adds a column or an index
// fails if that already exists.
func (m MySQL) Statements(from int) (all []string) {
	for _, step := range steps("mysql", from, m.named) {
		all = append(all, strings.Split(strings.TrimSuffix(step.SQL, ";\n"), ";\n")...)
	}
	return all
}

// Tables returns the names of all tables of the newest format.
func (m MySQL) Tables() []string { return m.tablesOf(MySQLNewest()) }

func (m MySQL) tablesOf(format int) (names []string) {
	for _, c := range mysqlCreations() {
		if c.kind == "table" && c.format <= format {
			names = append(names, m.named(c.name))
		}
	}
	return names
}

// Inspect returns an error if no migration can make the tables usable. The query needs fresh statistics, because MySQL
// otherwise reports the counters of yesterday: see information_schema_stats_expiry.
func (m MySQL) Inspect(query Query) (State, error) {
	state := State{Newest: MySQLNewest()}
	if err := m.readClashes(query, &state); err != nil {
		return state, err
	}
	versions, err := query(m.named(`SELECT version FROM waybill_version`))
	if sqldb.KindOf(err) == sqldb.NoTable || (err == nil && len(versions) == 0) {
		return state, state.CheckNames() // a step writes its version last, so a crash can have left other tables
	}
	if err == nil {
		err = state.chooseFormat(versions, strconv.Itoa)
	}
	if err == nil {
		err = m.checkAddedTables(&state, query)
	}
	if err := cmp.Or(err, state.checkAdopted()); err != nil {
		return state, err
	}
	if err := m.checkTables(query, m.tablesOf(state.Format)); err != nil {
		return state, err
	}
	state.Repairs, err = m.sequenceRepairs(query, m.tablesOf(state.Format))
	return state, err
}

// checkTables refuses missing tables, and engines that keep rows after a rollback.
func (m MySQL) checkTables(query Query, tables []string) error {
	engines, err := query(`SELECT CONCAT(table_name, ' ', COALESCE(engine, 'view')) FROM information_schema.tables
		WHERE table_schema = DATABASE() AND table_name IN (` + literals(tables) + `)`)
	if err != nil {
		return err
	}
	var found []string
	for _, line := range engines {
		table, engine, _ := strings.Cut(line, " ")
		if engine != "InnoDB" {
			return fmt.Errorf("table %s has the engine %s, and Waybill needs the transactions and locks of InnoDB: "+
				"run ALTER TABLE %[1]s ENGINE = InnoDB", table, engine)
		}
		found = append(found, table)
	}
	for _, table := range tables {
		if slices.Contains(found, table) {
			continue
		}
		// The list also lacks the tables for which the user has no grant.
		if _, err := query(`SELECT 1 FROM ` + table + ` LIMIT 0`); sqldb.KindOf(err) != sqldb.NoTable {
			found = append(found, table)
		}
	}
	return requireAll(tables, found)
}

// sequenceRepairs finds counters that TRUNCATE or a copy of the rows has set back. It leaves out a counter if the user
// may not read all tables with its ids.
func (m MySQL) sequenceRepairs(query Query, tables []string) (repairs []Repair, err error) {
	for _, sequence := range sequences {
		table := m.named("waybill_" + sequence.table)
		// InnoDB keeps the counter of incoming rows above their ids, and a producer can have chosen the highest possible one.
		if !slices.Contains(tables, table) || sequence.table == "incoming" {
			continue
		}
		highestOf := []string{"0"}
		for _, use := range sequence.uses {
			highestOf = append(highestOf, fmt.Sprintf("COALESCE((SELECT max(%s) FROM waybill_%s), 0)", use.name, use.table))
		}
		highest, err := query(m.named(`SELECT GREATEST(` + strings.Join(highestOf, ", ") + `)`))
		if sqldb.IsDenied(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		// The counter is read second, because it grows while programs fire.
		next, err := query(fmt.Sprintf(`SELECT %[1]s + 1 FROM information_schema.tables
			WHERE table_schema = DATABASE() AND table_name = '%[2]s' AND COALESCE(auto_increment, 1) <= %[1]s`, highest[0], table))
		if err != nil {
			return nil, err
		}
		for _, id := range next {
			advance := fmt.Sprintf("ALTER TABLE %s AUTO_INCREMENT = %s;", table, id)
			repairs = append(repairs, Repair{sequenceBehind(sequence.table), advance, sequence.table})
		}
	}
	return repairs, nil
}
