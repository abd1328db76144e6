package postgres

import (
	"context"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/store/internal/scan"
)

func (o *operations) ReadQueued(ctx context.Context, ids []int64) (map[int64]taskrows.Queued, error) {
	type queuedRow struct {
		id int64
		taskrows.Queued
	}
	read := func(r scan.Row, row *queuedRow) error {
		var headers []byte
		e := &waybill.Event{}
		err := r.Scan(&row.id, &row.Attempts, &e.ID, &e.UID, (*[]byte)(&e.Payload), &headers)
		row.Event, e.Headers = e, scan.Headers(headers)
		return err
	}
	rows, err := find(ctx, o.planned(), "read queued tasks", read, queuedSQL, ids, maxTakenSize)
	tasks := make(map[int64]taskrows.Queued, len(rows))
	for _, row := range rows {
		tasks[row.id] = row.Queued
	}
	return tasks, err
}

const queuedSQL = `
WITH queued AS MATERIALIZED (
    SELECT id, attempts, event_id, e.*
      FROM waybill.delivery, LATERAL (SELECT uid::text, payload, headers FROM waybill.event WHERE id = event_id OFFSET 0) AS e
     WHERE id = ANY($1::bigint[]) AND status = 'claimed' AND taken_at IS NULL
)
SELECT * FROM queued WHERE (SELECT ` + sentBytesSQL + ` FROM queued) <= $2::bigint`
