package sqlite

import (
	"context"

	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// Unlabelled is for the tasks that releases from before the Asynq Inspector have recorded.
func (t taskRows) Unlabelled(ctx context.Context, receiver string, archived bool, after int64) ([]int64, int64, error) {
	return rows.Unlabelled(ctx, t, unlabelledSQL(archived, after), receiver, after)
}

func unlabelledSQL(archived bool, after int64) rows.UnlabelledSQL {
	table := `waybill_delivery`
	index := `NOT INDEXED` // leaves the primary key
	condition := `true`
	if archived {
		table = `waybill_history`
		condition = inStateSQL(taskrows.Archived)
		if after == 0 {
			index = `INDEXED BY waybill_history_failed`
		}
	}
	return rows.UnlabelledSQL{
		Last: `SELECT COALESCE(max(id), 0) FROM ` + table,
		Events: `
SELECT event_id FROM ` + table + ` ` + index + ` WHERE ` + condition + ` AND receiver = @receiver AND id > @after
   AND (SELECT dedupe_key IS NULL FROM waybill_event AS e WHERE e.id = event_id)`,
	}
}
