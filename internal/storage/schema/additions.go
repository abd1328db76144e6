package schema

import (
	"regexp"
	"slices"
	"strings"
)

// addition is a table, column, index or trigger that a step after the first one creates.
type addition struct {
	format int
	kind   string // TABLE, COLUMN, INDEX or TRIGGER
	name   string // as in the file, without PostgreSQL's schema; a column is table.column
}

var (
	createOrDrop = regexp.MustCompile(
		`^(CREATE|DROP) (?:UNIQUE )?(TABLE|INDEX|TRIGGER) (?:IF (?:NOT )?EXISTS )?(?:waybill\.)?(\w+)`)
	addedColumn = regexp.MustCompile(`^ALTER TABLE (?:waybill\.)?(\w+) ADD COLUMN (?:IF NOT EXISTS )?(\w+)`)
)

// additionsOf reads the additions from the migrations, so that a new one needs no entry in a list. Each of these
// statements must begin a line. An object that is created again keeps its first format.
func additionsOf(steps []Step) (all []addition) {
	dropped := map[string]bool{}
	add := func(added addition) {
		if !slices.ContainsFunc(all, func(earlier addition) bool { return earlier.name == added.name }) {
			all = append(all, added)
		}
	}
	for _, step := range steps {
		for line := range strings.Lines(step.SQL) {
			line = strings.TrimSpace(line)
			if found := addedColumn.FindStringSubmatch(line); found != nil {
				add(addition{step.Format, "COLUMN", found[1] + "." + found[2]})
			}
			if found := createOrDrop.FindStringSubmatch(line); found != nil {
				add(addition{step.Format, found[2], found[3]})
				dropped[found[3]] = found[1] == "DROP"
			}
		}
	}
	return slices.DeleteFunc(all, func(added addition) bool { return dropped[added.name] })
}

// extendedTables returns the tables with added columns, as the rows of a VALUES clause.
func extendedTables(additions []addition) string {
	var rows []string
	for _, added := range additions {
		table, _, isColumn := strings.Cut(added.name, ".")
		if row := "('" + table + "')"; isColumn && !slices.Contains(rows, row) {
			rows = append(rows, row)
		}
	}
	return strings.Join(rows, ", ")
}

// lowerFormat goes back before the first step of which something is missing, so that a migration repeats that step.
// A copy of single tables can lack the later ones.
func (s *State) lowerFormat(additions []addition, named func(string) string, found []string) {
	for _, added := range additions {
		if !slices.Contains(found, named(added.name)) {
			s.Format = min(s.Format, added.format-1)
		}
	}
}
