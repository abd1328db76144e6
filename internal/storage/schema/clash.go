package schema

import (
	"fmt"
	"slices"
	"strings"
)

// A namespace can contain the application's tables too, and any release can need a name that one of them already has.
// The database doesn't report that, because steps use IF NOT EXISTS so that they can be repeated. Waybill would then
// index and prune the application's table. The recorded format doesn't show whose a table is either: a step can be
// half finished, or the application's own migration tool can have run it. So a table counts as Waybill's if it has all
// the columns that Waybill created it with, and an index or a sequence if it belongs to the right one of those tables.

// clash is an object of the application with a name that a step needs.
type clash struct {
	creation
	existingKind string
}

// findClashes compares the objects that exist, by name, with those that the steps create.
func (s *State) findClashes(wanted []creation, existing map[string]object, versionTable string) {
	own := map[string]bool{}
	for name, o := range existing {
		columns := firstColumns(wanted, name)
		lacks := func(column string) bool { return !slices.Contains(o.columns, column) }
		if o.marked || (o.kind == "table" && len(columns) > 0 && !slices.ContainsFunc(columns, lacks)) {
			own[name] = true
		}
	}
	if len(own) == 1 && !existing[versionTable].marked { // applications have such tables too, but Waybill's is never alone
		delete(own, versionTable)
	}
	s.installed = own[versionTable]
	for _, c := range wanted {
		o, exists := existing[c.name]
		if exists && c.kind != "trigger" && !own[c.name] && (o.table != c.table || !own[c.table]) {
			s.clashes = append(s.clashes, clash{c, o.kind})
		}
	}
}

// isForeign reports whether the name of one of Waybill's tables belongs to the application.
func (s State) isForeign(table string) bool {
	return slices.ContainsFunc(s.clashes, func(c clash) bool { return c.name == table })
}

// CheckNames returns an error if the steps after the state's format need a name that the application uses.
func (s State) CheckNames() error { return s.clashesAfter(s.Format) }

// checkFirstInstall precedes the reading of the format, which could otherwise come from the application's table.
func (s State) checkFirstInstall() error {
	if s.installed {
		return nil
	}
	return s.clashesAfter(0)
}

// checkAdopted refuses a format that includes one of the application's tables.
func (s State) checkAdopted() error {
	for _, c := range s.clashes {
		switch {
		case c.kind != "table" || !c.adopts || c.format > s.Format:
		case c.format == Oldest: // Migrate doesn't replace a table of that step, because a restore may have lost it
			return fmt.Errorf("%w with the SQL from `bridge migrate --print`", s.clashesAfter(0))
		default:
			return s.clashesAfter(c.format - 1)
		}
	}
	return nil
}

func (s State) clashesAfter(format int) error {
	var taken []string
	for _, c := range s.clashes {
		if text := c.existingKind + " " + c.name; c.format > format && !slices.Contains(taken, text) {
			taken = append(taken, text)
		}
	}
	if len(taken) == 0 {
		return nil
	}
	problem, remedy := taken[0]+" exists and is not Waybill's", "give it another name"
	if last := len(taken) - 1; last > 0 {
		problem = strings.Join(taken[:last], ", ") + " and " + taken[last] + " exist and are not Waybill's"
		remedy = "give them other names"
	}
	if s.installed || s.Format > 0 { // another namespace would leave the unfinished deliveries behind
		return fmt.Errorf("%s: %s so that Waybill can create its own, and then repeat the migration", problem, remedy)
	}
	return fmt.Errorf("%s: choose another namespace, or %s", problem, remedy)
}
