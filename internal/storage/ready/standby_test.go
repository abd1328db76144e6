package ready

import (
	"strings"
	"testing"
)

func TestHasStandbys(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		setting, connected string
		want               bool
	}{
		{"a", "", false},
		{"a", "A", true},
		{"a, b", "b", true},
		{"a", "report", false},
		{"*", "report", true},
		{"*", "", false},
		{"2 (a, b, c)", "a report", false},
		{"FIRST 2 (a, b, c)", "a c", true},
		{"any 2(*)", "a a", true},
		{`ANY 1 ("db-1","a,b")`, "a,b", true},
		{`"say""no"`, `say"no`, true},
		{`"2 (a)"`, "a a", false},
		{"1, 2", "2", true},
		{"walproposer", "", true},
		{"2 (walproposer, a)", "", false},
	} {
		if got := hasStandbys(c.setting, strings.Fields(c.connected)); got != c.want {
			t.Errorf("%s with the standbys %q: got %t", c.setting, c.connected, got)
		}
	}
}
