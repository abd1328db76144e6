package schema

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func byFormat(additions []addition, upTo int) map[int]string {
	names := map[int][]string{}
	for _, added := range additions {
		names[added.format] = append(names[added.format], strings.TrimPrefix(added.name, "waybill_"))
	}
	lists := map[int]string{}
	for format, list := range names {
		if format <= upTo {
			lists[format] = strings.Join(slices.Sorted(slices.Values(list)), " ")
		}
	}
	return lists
}

func TestAdditionsOfReleasedSteps(t *testing.T) {
	postgres := map[int]string{
		4: "flow flow_key flow_lock flow_note schedule",
		5: "incoming missed subscription watch",
		6: "delivery.cancelled_at event.not_before incoming.due_at",
		7: "batch batch_member pruned_task",
		8: "batch.parent_id batch.receivers batch_member.receivers delivery.may_finish " +
			"history.failure_event history.failure_unreceived",
	}
	if diff := cmp.Diff(postgres, byFormat(postgresAdditions(), 8)); diff != "" {
		t.Errorf("PostgreSQL: %s", diff)
	}
	if diff := cmp.Diff(map[int]string{3: postgres[8]}, byFormat(mysqlAdditions(), 3)); diff != "" {
		t.Errorf("MySQL: %s", diff)
	}
	sqlite := map[int]string{
		3: "flow flow_key flow_key_turn flow_note flow_note_order schedule",
		4: "incoming incoming_retry missed missed_unconfirmed subscription watch",
		5: "delivery.cancelled_at delivery_not_early event.not_before " +
			"incoming.due_at incoming_due incoming_moved incoming_next incoming_not_early",
		6: "batch batch_ended batch_member batch_member_event batch_member_uncounted pruned_task pruned_task_age",
	}
	if diff := cmp.Diff(sqlite, byFormat(sqliteAdditions(), 6)); diff != "" {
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

// additionsOf would miss a second column in one statement, or one on a later line.
func TestEachAddedColumnIsRecognised(t *testing.T) {
	addsColumn := regexp.MustCompile(`(?i)\bADD COLUMN\b`)
	for _, folder := range []string{"mysql", "postgres", "sqlite"} {
		for line := range strings.Lines(Script(steps(folder, 0, unchanged))) {
			statement, _, _ := strings.Cut(strings.TrimSpace(line), "--")
			if n := len(addsColumn.FindAllString(statement, -1)); n > 1 || n == 1 && !addedColumn.MatchString(statement) {
				t.Errorf("%s: write one ALTER TABLE for each column, on one line: %s", folder, statement)
			}
		}
	}
}
