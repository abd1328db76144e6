package schema

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func byFormat(additions []creation, upTo int) map[int]string {
	names := map[int][]string{}
	for _, added := range additions {
		names[added.format] = append(names[added.format], strings.TrimPrefix(added.name, "waybill_"))
	}
	lists := map[int]string{}
	for format, list := range names {
		if format <= upTo {
			lists[format] = strings.Join(slices.Compact(slices.Sorted(slices.Values(list))), " ")
		}
	}
	return lists
}

func TestAdditionsOfReleasedSteps(t *testing.T) {
	postgres := map[int]string{
		4: "flow flow_key flow_lock flow_note schedule",
		5: "incoming missed subscription watch",
		7: "batch batch_member pruned_task",
	}
	if diff := cmp.Diff(postgres, byFormat(postgresAdditions(), 8)); diff != "" {
		t.Errorf("PostgreSQL: %s", diff)
	}
	sqlite := map[int]string{
		3: "flow flow_key flow_key_turn flow_note flow_note_order schedule",
		4: "incoming incoming_retry missed missed_unconfirmed subscription watch",
		5: "delivery_not_early incoming incoming_due incoming_moved incoming_next incoming_not_early incoming_retry",
		6: "batch batch_ended batch_member batch_member_event batch_member_uncounted pruned_task pruned_task_age",
	}
	if diff := cmp.Diff(sqlite, byFormat(additionsOf(sqliteCreations(), "table", "index", "trigger"), 6)); diff != "" {
		t.Errorf("SQLite: %s", diff)
	}
}

// A namespace replaces the prefix in a whole migration, so no value in it may have that prefix.
func TestPrefixesInMigrationsOnlyBeginNames(t *testing.T) {
	for folder, prefix := range map[string]string{"postgres": `waybill\.`, "sqlite": `waybill_`} {
		script := Script(steps(folder, 0, unchanged))
		for _, use := range regexp.MustCompile(`(?m)^[^-\n]*'`+prefix+`(\w+)`).FindAllStringSubmatch(script, -1) {
			table := strings.TrimSuffix(use[1], "_id_seq")
			if !regexp.MustCompile(`CREATE TABLE (IF NOT EXISTS )?` + prefix + table + `\b`).MatchString(script) {
				t.Errorf("%s: a namespace would change this value: %s", folder, use[0])
			}
		}
	}
}

// Repeatable and addIfMissing would miss a second column in one statement, or one on a later line.
func TestEachAddedColumnIsRecognised(t *testing.T) {
	addsColumn := regexp.MustCompile(`(?i)\bADD COLUMN\b`)
	for _, folder := range []string{"mysql", "sqlite"} {
		for line := range strings.Lines(Script(steps(folder, 0, unchanged))) {
			statement, _, _ := strings.Cut(strings.TrimSpace(line), "--")
			if n := len(addsColumn.FindAllString(statement, -1)); n > 1 || n == 1 && !addColumn.MatchString(strings.TrimSpace(statement)) {
				t.Errorf("%s: write one ALTER TABLE for each column, on one line: %s", folder, statement)
			}
		}
	}
}
