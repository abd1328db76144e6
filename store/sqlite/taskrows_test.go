package sqlite

import (
	"slices"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/taskrows"
)

func TestTaskRowsUseIndexes(t *testing.T) {
	t.Parallel()
	db := openForPlans(t)
	fill(t, db, 2_000)
	statements := slices.Concat(
		[]string{findTaskSQL, unlabelledSQL(false, 1), unlabelledSQL(true, 1)},
		moveSQL(taskrows.Pending, taskrows.Deleted), moveSQL(taskrows.Scheduled, taskrows.Pending),
		moveSQL(taskrows.Archived, taskrows.Pending), moveSQL(taskrows.Completed, taskrows.Archived))
	for range 2 {
		for _, text := range statements {
			if plan := explain(t, db.pool, text, make([]any, 5)...); strings.Contains(plan, "SCAN waybill_") || strings.Contains(plan, "SCAN h") {
				t.Errorf("%s\nreads a whole table or index:\n%s", text, plan)
			}
		}
		runSQL(t, db, "ANALYZE")
	}
}
