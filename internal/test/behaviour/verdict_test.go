//go:build system || soak

package behaviour

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const intendedFile = "internal/test/behaviour/intended_test.go"

func (i intention) matches(scenario string) bool {
	return regexp.MustCompile("^(" + i.scenarios + ")$").MatchString(scenario)
}

// verdict returns what is wrong with the results of a scenario, or nothing. was has the facts of the last release.
func verdict(scenario string, was, now facts, intentions []intention) (text string) {
	if was[stuck] != "" && now[stuck] != "" {
		text += fmt.Sprintf("This scenario proves nothing, because both sides got stuck. The new one waited in vain until %s.\n"+
			"Check the logs, and correct the scenario.\n", now[stuck])
	}
	found := differences(was, now)
	var listed []difference
	for _, i := range intentions {
		if i.matches(scenario) {
			listed = append(listed, i.differences...)
		}
	}
	for _, d := range listed {
		if !slices.Contains(found, d) {
			text += fmt.Sprintf("An entry is out of date: it says that %q changes from %q to %q, but it was %q and is now %q.\n"+
				"Correct or remove it in %s.\n", d.fact, d.was, d.now, was[d.fact], now[d.fact], intendedFile)
		}
	}
	var changes, entry string
	for _, d := range found {
		if !slices.Contains(listed, d) {
			changes += fmt.Sprintf("    %s: was %q, is now %q\n", d.fact, d.was, d.now)
			entry += fmt.Sprintf("        {%q, %q, %q},\n", d.fact, d.was, d.now)
		}
	}
	if changes != "" {
		text += fmt.Sprintf("The same program behaves differently than it did with the last release:\n%s", changes) +
			fmt.Sprintf("If that is a mistake, fix the code. If you intend it, add this to %s, with your reason:\n", intendedFile) +
			fmt.Sprintf("    {scenarios: %q, reason: \"\", differences: []difference{\n%s    }},\n", scenario, entry)
	}
	return text
}

// A comparison would never notice these entries, or would accept them.
func TestIntendedDifferencesAreValid(t *testing.T) {
	var names []string
	for _, place := range places {
		for _, c := range scenariosOf(place) {
			names = append(names, place+"/"+c.name)
		}
	}
	for _, i := range intended {
		switch entry := fmt.Sprintf("the entry for %q in %s", i.scenarios, intendedFile); {
		case !slices.ContainsFunc(names, i.matches):
			t.Errorf("%s doesn't match any scenario: correct or remove it", entry)
		case strings.TrimSpace(i.reason) == "" || len(i.differences) == 0:
			t.Errorf("%s is incomplete: give it a reason and at least one difference", entry)
		}
	}
}

func TestVerdictOnTwoSides(t *testing.T) {
	once, twice, nothing := facts{"starts": "1"}, facts{"starts": "2"}, facts{stuck: "a job starts"}
	intentions := []intention{{scenarios: "listed", differences: []difference{{"starts", "1", "2"}}}}
	for _, c := range []struct {
		name, scenario string
		was, now       facts
		want           string
	}{
		{"equal", "other", once, once, ""},
		{"intended", "listed", once, twice, ""},
		{"another scenario", "unlisted", once, twice, `starts: was "1", is now "2"`},
		{"another value", "listed", once, facts{"starts": "3"}, `starts: was "1", is now "3"`},
		{"stale entry", "listed", once, once, "out of date"},
		{"one side stuck", "other", once, nothing, stuck},
		{"both sides stuck", "other", nothing, nothing, "proves nothing"},
	} {
		got := verdict(c.scenario, c.was, c.now, intentions)
		if !strings.Contains(got, c.want) || (c.want == "" && got != "") {
			t.Errorf("%s: the verdict is %q, want %q", c.name, got, c.want)
		}
	}
}
