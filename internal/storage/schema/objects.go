package schema

import (
	"regexp"
	"slices"
	"strings"
)

// object is something with a name, either in a migration or in a database.
type object struct {
	kind    string // table, view, index, sequence or trigger
	name    string
	columns []string // of a table
	table   string   // of an index or a sequence
	marked  bool     // the database says that Waybill has created it
}

// creation is an object that a step creates.
type creation struct {
	object
	format int
	adopts bool // IF NOT EXISTS lets the step succeed even if the name is taken
}

var (
	sqlComment = regexp.MustCompile(`--.*`)
	created    = regexp.MustCompile(`CREATE (?:UNIQUE )?(TABLE|VIEW|INDEX|SEQUENCE|TRIGGER) (IF NOT EXISTS )?(waybill\.)?(\w+)` +
		`(?:\s+ON (?:waybill\.)?(\w+))?\s*([^;]*)`)
	columnName = regexp.MustCompile("^\\s*[`\"]?([a-z]\\w*)") // constraints begin with a keyword in upper case
)

// creationsOf reads the objects from the migrations of the default namespace, so that a new one needs no entry in a list.
func creationsOf(steps []Step) (all []creation) {
	for _, step := range steps {
		for _, found := range created.FindAllStringSubmatch(sqlComment.ReplaceAllString(step.SQL, ""), -1) {
			o := object{kind: strings.ToLower(found[1]), name: found[4], table: found[5]}
			adopts, inPostgres, body := found[2] != "", found[3] != "", found[6]
			var implied []object // PostgreSQL would silently give these other names, but Waybill relies on the usual ones
			for _, definition := range definitionsIn(body) {
				if column := columnName.FindStringSubmatch(definition); column != nil && o.kind == "table" {
					o.columns = append(o.columns, column[1])
					if strings.Contains(definition, "AS IDENTITY") {
						implied = append(implied, object{kind: "sequence", name: o.name + "_" + column[1] + "_seq", table: o.name})
					}
				}
				if inPostgres && strings.Contains(definition, "PRIMARY KEY") {
					implied = append(implied, object{kind: "index", name: o.name + "_pkey", table: o.name})
				}
			}
			for _, o := range slices.Insert(implied, 0, o) {
				all = append(all, creation{o, step.Format, adopts})
			}
		}
	}
	return all
}

// definitionsIn splits the list in brackets with which a text begins.
func definitionsIn(text string) (definitions []string) {
	depth, start := 0, 1
	for i, c := range text {
		if depth == 1 && (c == ',' || c == ')') {
			definitions, start = append(definitions, text[start:i]), i+1
		}
		switch c {
		case '(':
			depth++
		case ')':
			depth--
		}
		if depth == 0 {
			break
		}
	}
	return definitions
}

// inNamespace returns the creations with the names that they have in a namespace.
func inNamespace(all []creation, named func(string) string) []creation {
	all = slices.Clone(all)
	for i, c := range all {
		all[i].name, all[i].table = named(c.name), named(c.table)
	}
	return all
}

// firstColumns returns the columns that a table has had from the start.
func firstColumns(all []creation, table string) []string {
	if i := slices.IndexFunc(all, func(c creation) bool { return c.name == table }); i >= 0 {
		return all[i].columns
	}
	return nil
}

// additionsOf returns the objects of some kinds that the steps after the first one add. It leaves out a table without a
// list of columns, because that is a step's temporary copy.
func additionsOf(all []creation, kinds ...string) []creation {
	return slices.DeleteFunc(slices.Clone(all), func(c creation) bool {
		return c.format == Oldest || !slices.Contains(kinds, c.kind) || (c.kind == "table" && c.columns == nil)
	})
}
