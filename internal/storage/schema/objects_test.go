package schema

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestEveryCreatedObjectIsFound(t *testing.T) {
	statement := regexp.MustCompile(`(?im)^\s*CREATE [A-Z ]*?(?:TABLE|VIEW|INDEX|SEQUENCE) (?:IF NOT EXISTS )?(?:waybill\.)?(\S+)`)
	for _, folder := range []string{"postgres", "mysql", "sqlite"} {
		all := creationsOf(steps(folder, 0, unchanged))
		for _, found := range statement.FindAllStringSubmatch(Script(steps(folder, 0, unchanged)), -1) {
			if !slices.ContainsFunc(all, func(c creation) bool { return c.name == found[1] }) {
				t.Errorf("%s: creationsOf doesn't understand %q", folder, found[0])
			}
		}
	}
}

func TestClashesOfALaterStep(t *testing.T) {
	wanted := creationsOf([]Step{
		{2, "CREATE TABLE version (version INT);"},
		{3, "CREATE TABLE IF NOT EXISTS note (\n id INT, -- one; two, three\n `size` DECIMAL(3, 1),\n KEY by_size (size, id)\n);"},
	})
	for name, test := range map[string]struct {
		note    object
		clashes bool
	}{
		"half finished": {object{kind: "table", marked: true}, false},
		"copied":        {object{kind: "table", columns: []string{"id", "size", "newer"}}, false},
		"other table":   {object{kind: "table", columns: []string{"id"}}, true},
		"view":          {object{kind: "view", columns: []string{"id", "size"}}, true},
	} {
		state := State{Format: 2}
		state.findClashes(wanted, map[string]object{"version": {marked: true}, "note": test.note}, "version")
		if err := state.CheckNames(); strings.Contains(fmt.Sprint(err), test.note.kind+" note exists") != test.clashes {
			t.Errorf("%s: got the error %v", name, err)
		}
		if state.checkFirstInstall() != nil || state.checkAdopted() != nil {
			t.Errorf("%s: the older format is refused", name)
		}
	}
}
