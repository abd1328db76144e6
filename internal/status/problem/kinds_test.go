package problem

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "write the table to its page")

// sourceOf joins the files that match a pattern, without their comments.
func sourceOf(t *testing.T, pattern string) string {
	t.Helper()
	paths, _ := filepath.Glob(pattern)
	if len(paths) == 0 {
		t.Fatalf("no file matches %s", pattern)
	}
	var all []byte
	for _, path := range paths {
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, source...)
	}
	return regexp.MustCompile(`(?m)(^|\s)//.*`).ReplaceAllString(string(all), "")
}

// This test reads the source, because nothing else knows about a kind that wasn't registered.
func TestEachKindIsComplete(t *testing.T) {
	t.Parallel()
	declared := regexp.MustCompile(`(\w+) +Kind = "(\w+)"`).FindAllStringSubmatch(sourceOf(t, "*.go"), -1)
	if len(declared) < len(kinds) {
		t.Errorf("kinds.go lists %d kinds, but only %d have a constant: list each kind once", len(kinds), len(declared))
	}
	incidents := sourceOf(t, "../../test/incidents/*.go")
	for _, match := range declared {
		name, kind := match[1], Kind(match[2])
		if kind.Rank() < 0 {
			t.Errorf("%s isn't registered: add its definition to the list in kinds.go", kind)
		} else if kind.definition().Meaning == "" {
			t.Errorf("%s isn't described: set Meaning in its definition", kind)
		}
		if !regexp.MustCompile(`Kind: +problem\.` + name + `,`).MatchString(incidents) {
			t.Errorf("no incident causes %s: register one in internal/test/incidents", kind)
		}
	}
}

func TestEachDetectorAndFactIsRegistered(t *testing.T) {
	t.Parallel()
	source := sourceOf(t, "kind_*.go") + sourceOf(t, "kinds.go")
	lists := strings.Join(regexp.MustCompile(`(Reporters:|var explainers)[^}]*|Reads:.*`).FindAllString(source, -1), " ")
	registered := regexp.MustCompile(`\w+`).FindAllString(lists, -1)
	for pattern, place := range map[string]string{
		`func (\w+)\(\w+ \*read.State\) .*\[\]Finding`:                          "Reporters in its kind's definition",
		`func (\w+)\(\w+ \*read.State, \w+ \[\]\*read.Receiver\) .*\[\]Finding`: "the explainers in kinds.go",
		`var (\w+) = read.NewFact`:                                              "Reads in its kind's definition",
	} {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(source, -1) {
			if !slices.Contains(registered, match[1]) {
				t.Errorf("the status never runs %s: add it to %s", match[1], place)
			}
		}
	}
}

func TestPageListsAllKinds(t *testing.T) {
	t.Parallel()
	const path, heading = "../../../docs/operate/runbook.md", "| kind | meaning |\n|---|---|\n"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var rows strings.Builder
	for _, row := range kinds {
		fmt.Fprintf(&rows, "| `%s` | %s |\n", row.Kind, row.Meaning)
	}
	text, listed, _ := strings.Cut(string(page), heading)
	if *update {
		if err := os.WriteFile(path, []byte(text+heading+rows.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if diff := cmp.Diff(listed, rows.String()); diff != "" {
		t.Errorf("%s is out of date: run go test ./internal/status/problem -update (-page +table):\n%s", path, diff)
	}
}

// An alert for a misspelled kind would never fire.
func TestAlertsNameKnownKinds(t *testing.T) {
	t.Parallel()
	alerts, err := os.ReadFile("../../../deploy/prometheus/alerts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	selectors := regexp.MustCompile(`waybill_problems\{[^}]*kind[=!~]+"([^"]*)"`).FindAllSubmatch(alerts, -1)
	if len(selectors) == 0 {
		t.Fatal("no alert selects a kind")
	}
	for _, selector := range selectors {
		for kind := range strings.SplitSeq(string(selector[1]), "|") {
			if Kind(kind).Rank() < 0 {
				t.Errorf("an alert selects the unknown kind %q", kind)
			}
		}
	}
}

func TestButtonNamesAQueue(t *testing.T) {
	t.Parallel()
	f := Finding{Kind: Failing, Remedy: do("", pause("waybill.asynq.bulk", "", ""))}
	if got := f.Buttons()[1]; got.Text != "Pause queue bulk" || got.Path != "pause?receiver=waybill.asynq.bulk" {
		t.Errorf("the button is %+v", got)
	}
}
