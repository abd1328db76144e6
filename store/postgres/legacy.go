package postgres

import (
	"context"

	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// Unlabelled is for the tasks that releases from before the Asynq Inspector have recorded.
func (t taskRows) Unlabelled(ctx context.Context, receiver string, archived bool, after int64) ([]int64, int64, error) {
	return rows.Unlabelled(ctx, t.searching(), unlabelledSQL(archived, after), receiver, after)
}

func unlabelledSQL(archived bool, after int64) rows.UnlabelledSQL {
	table := "waybill.delivery"
	condition := "true"
	if archived {
		table = "waybill.history"
		condition = taskrows.Archived.SQL(ownKeySQL, endKeySQL)
	}
	source := table
	if after > 0 { // OFFSET leaves the planner only the primary key
		source = `(SELECT * FROM ` + table + ` WHERE id > @after::bigint ORDER BY id OFFSET 0) AS newer`
	}
	return rows.UnlabelledSQL{
		Last: `SELECT COALESCE(max(id), 0) FROM ` + table,
		Events: `
SELECT event_id FROM ` + source + ` WHERE ` + condition + ` AND receiver = @receiver::text AND id > @after::bigint
   AND (SELECT dedupe_key IS NULL FROM waybill.event AS e WHERE e.id = event_id)`,
	}
}
