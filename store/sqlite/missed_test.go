package sqlite

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/waybill-go/waybill/internal/feature/missed"
)

func TestMissedReadsNoWholeTable(t *testing.T) {
	t.Parallel()
	db := openForPlans(t)
	statements := []string{
		missed.SQLite.Receivers,
		missed.SQLite.Read, missed.SQLite.Delivered, missed.SQLite.Dismissed, missed.SQLite.Delete, missed.SQLite.RecordByID,
	}
	wholeTable := regexp.MustCompile(`SCAN waybill_(delivery|event|history|missed)\b`)
	for _, rows := range []int{0, 1, 1000} {
		if rows > 0 {
			fill(t, db, rows)
			runSQL(t, db, "ANALYZE")
		}
		t.Run(fmt.Sprint(rows), func(t *testing.T) {
			for _, statement := range statements {
				if plan := explain(t, db.pool, statement, nil); wholeTable.MatchString(plan) {
					t.Errorf("%.200s\nreads a whole table:\n%s", statement, plan)
				}
			}
		})
	}
}
