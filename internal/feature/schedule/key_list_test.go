package schedule_test

import (
	"database/sql"
	"regexp"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
)

// The tests of the public package count the rows that the servers read, which SQLite doesn't report.
func TestSQLiteListsKeysFromItsIndexes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		db := sqlitetest.Memory(t, waybill.NewRegistry("shop")).DB()
		const (
			failing = `waybill_schedule_key_failing \(schedule=\?\)`
			due     = `waybill_schedule_key_due \(schedule=\? AND try_at<\?\)`
		)
		for name, want := range map[string]string{
			"all":           `^SEARCH \w+ USING PRIMARY KEY \(schedule=\? AND key>\?\)$`,
			"last":          `PRIMARY KEY \(schedule=\?\); SEARCH \(subquery-\d\)$`,
			"count failing": failing,
			"failing":       failing + `; SCAN \(subquery`,
			"count overdue": due,
			"overdue":       due + `; SCAN \(subquery`,
		} {
			text, args := schedule.SQLiteLists()[name], []any{}
			for _, parameter := range []string{"schedule", "until", "counted", "after", "limit"} {
				args = append(args, sql.Named(parameter, 1))
			}
			rows, err := db.QueryContext(t.Context(), "EXPLAIN QUERY PLAN "+text, args...)
			if err != nil {
				t.Fatal(err)
			}
			var steps []string
			for rows.Next() {
				var step string
				if err := rows.Scan(new(int), new(int), new(int), &step); err != nil {
					t.Fatal(err)
				}
				steps = append(steps, step)
			}
			if plan := strings.Join(steps, "; "); !regexp.MustCompile(want).MatchString(plan) {
				t.Errorf("%s\nhas the plan %s\nwant %s", text, plan, want)
			}
		}
	})
}
