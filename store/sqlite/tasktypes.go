package sqlite

import (
	"context"

	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/store/internal/rows"
)

func (d *database) TaskTypes(ctx context.Context, receivers, keyed []string) ([]taskrows.TypeCount, error) {
	return rows.TaskTypes(ctx, d.searching(), taskTypesSQL, jsonArray(receivers), jsonArray(keyed))
}

const taskTypesSQL = `
WITH tasks AS (
    SELECT receiver, status, has_error, later,
           COALESCE(CASE WHEN receiver IN (SELECT value FROM json_each(@keyed)) THEN (
               SELECT (headers->>'$."` + stored.AsynqHeader + `"')->>'type' FROM waybill_event WHERE id = event_id)
           END, target) AS type
      FROM (SELECT receiver, target, event_id, ` + owedStatus + ` AS status, last_error <> '' AS has_error,
                   ` + nextAttemptSQL + ` > @now AS later
              FROM waybill_delivery NOT INDEXED
             UNION ALL
            SELECT receiver, target, event_id, 'failed', false, false
              FROM waybill_history INDEXED BY waybill_history_failed WHERE outcome = 'failed' AND retried_at IS NULL)
     WHERE receiver IN (SELECT value FROM json_each(@receivers))
)` + rows.CountByTypeSQL
