package postgres

import (
	"context"

	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/store/internal/rows"
)

func (o *operations) TaskTypes(ctx context.Context, receivers, keyed []string) ([]taskrows.TypeCount, error) {
	return rows.TaskTypes(ctx, o.searching(), taskTypesSQL, receivers, keyed)
}

// Each part of the union matches one partial index.
const taskTypesSQL = `
WITH tasks AS (
    SELECT receiver, status, has_error, later,
           COALESCE(CASE WHEN receiver = ANY(@keyed::text[]) THEN (
               SELECT (headers->>'` + stored.AsynqHeader + `')::json->>'type' FROM waybill.event WHERE id = event_id)
           END, target) AS type
      FROM (SELECT receiver, target, event_id, 'pending' AS status, last_error <> '' AS has_error,
                   ` + nextAttemptSQL + ` > now() AS later
              FROM waybill.delivery WHERE status = 'pending'
             UNION ALL
            SELECT receiver, target, event_id, ` + owedStatusSQL + `, false, false
              FROM waybill.delivery WHERE status = 'claimed'
             UNION ALL
            SELECT receiver, target, event_id, 'failed', false, false
              FROM waybill.history WHERE outcome = 'failed' AND retried_at IS NULL) AS counted
     WHERE receiver = ANY(@receivers::text[])
)` + rows.CountByTypeSQL
