package problem

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "write the table to its page")

func TestEachRowIsComplete(t *testing.T) {
	t.Parallel()
	for i, row := range table {
		if row.Kind == "" || row.Meaning == "" || row.Effect == 0 || row.Remedy == nil || row.Buttons == nil {
			t.Errorf("row %d lacks a field: %+v", i, row)
		}
		if row.Kind.Rank() != i {
			t.Errorf("%s has two rows", row.Kind)
		}
	}
}

func TestPageListsAllKinds(t *testing.T) {
	t.Parallel()
	const path, heading = "../../../docs/operate/problems.md", "| kind | meaning |\n|---|---|\n"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var rows strings.Builder
	for _, row := range table {
		fmt.Fprintf(&rows, "| `%s` | %s |\n", row.Kind, row.Meaning)
	}
	text, listed, _ := strings.Cut(string(page), heading)
	if *update {
		if err := os.WriteFile(path, []byte(text+heading+rows.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if diff := cmp.Diff(listed, rows.String()); diff != "" {
		t.Errorf("%s is out of date: run this test with -update (-page +table):\n%s", path, diff)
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
			if !slices.Contains(Kinds(), Kind(kind)) {
				t.Errorf("an alert selects the unknown kind %q", kind)
			}
		}
	}
}

func TestButtonNamesAQueue(t *testing.T) {
	t.Parallel()
	pause := failingButtons(Finding{Receivers: []string{"waybill.asynq.bulk"}, Down: true})[1]
	if want := (Button{"Pause queue bulk", "pause?receiver=waybill.asynq.bulk", Operators}); pause != want {
		t.Errorf("got %+v, want %+v", pause, want)
	}
}
