//go:build system || soak

package incidents

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The runbook's table is generated from the definitions of package problem.
func TestEachKindOfProblemHasAnIncident(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/operate/runbook.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| kind | meaning |")
	rows := regexp.MustCompile("(?m)^\\| `(\\w+)`").FindAllStringSubmatch(table, -1)
	if len(rows) == 0 {
		t.Fatal("the runbook has no table of problems")
	}
	for _, row := range rows {
		if !slices.ContainsFunc(all, func(i Incident) bool { return string(i.Kind) == row[1] }) {
			t.Errorf("no incident produces the problem %s: add one to this package", row[1])
		}
	}
}
