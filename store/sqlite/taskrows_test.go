package sqlite

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/taskrows"
)

func TestTaskRowsUseIndexes(t *testing.T) {
	t.Parallel()
	db := openForPlans(t)
	fill(t, db, 2_000)
	statements := []string{findTaskSQL, unlabelledSQL(false, 1).Events, unlabelledSQL(true, 1).Events}
	for from, to := range map[taskrows.State]taskrows.State{
		taskrows.Pending:   taskrows.Deleted,
		taskrows.Scheduled: taskrows.Pending,
		taskrows.Archived:  taskrows.Pending,
		taskrows.Completed: taskrows.Archived,
	} {
		change, cleanUp := moveSQL(from, to)
		statements = append(statements, change)
		if cleanUp != "" {
			statements = append(statements, cleanUp)
		}
	}
	for range 2 {
		for _, text := range statements {
			plan := explain(t, db.pool, text, make([]any, 10)...)
			if strings.Contains(plan, "SCAN waybill_") || strings.Contains(plan, "SCAN h") {
				t.Errorf("%s\nreads a whole table or index:\n%s", text, plan)
			}
		}
		runSQL(t, db, "ANALYZE")
	}
}
