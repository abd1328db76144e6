package sqlite

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/store/internal/rows"
)

func (d *database) Minutes(ctx context.Context, receivers []string, begin, end time.Time) ([]port.Minute, error) {
	return rows.Minutes(ctx, d.searching(), minutesSQL, receivers, begin, end)
}

// The primary key begins with the minute. So OfSome looks up each minute, and reads no rows of other receivers.
var minutesSQL = rows.MinutesSQL{
	OfAll: sumMinutesSQL + `
 WHERE minute >= @begin AND minute < @end
 GROUP BY minute ORDER BY minute`,

	OfSome: `
WITH RECURSIVE wanted (at) AS (
    SELECT @begin UNION ALL SELECT at + 60000000 FROM wanted WHERE at + 60000000 < @end
)` + sumMinutesSQL + `
 WHERE minute IN wanted AND receiver IN (SELECT value FROM json_each(@receivers))
 GROUP BY minute ORDER BY minute`,
}

const sumMinutesSQL = `
SELECT minute, sum(succeeded), sum(failed), sum(retried), count(bytes) > 0, COALESCE(sum(owed), 0)
  FROM waybill_tally`

func (d *database) QueuedSince(ctx context.Context) (map[string]time.Time, error) {
	return rows.QueuedSince(ctx, d, queuedSinceSQL)
}

const queuedSinceSQL = `
SELECT receiver, min(enqueued_at) FROM waybill_delivery INDEXED BY waybill_delivery_claimed
 WHERE status = 'claimed' AND taken_at IS NULL GROUP BY receiver`

func (d *database) BusyKeys(ctx context.Context, receivers []string, limit int) ([]port.BusyKey, error) {
	return rows.BusyKeys(ctx, d.searching(), busyKeysSQL, receivers, limit)
}

// busyKeysSQL has a part for each status, because each has its own index.
const busyKeysSQL = `
SELECT target, count(*), count(*) FILTER (WHERE running), min(due_at)
  FROM (SELECT target, false AS running, due_at FROM waybill_delivery INDEXED BY waybill_delivery_due
         WHERE status = 'pending' AND receiver IN (SELECT value FROM json_each(@receivers))
         UNION ALL
        SELECT target, taken_at IS NOT NULL, due_at FROM waybill_delivery INDEXED BY waybill_delivery_claimed
         WHERE status = 'claimed' AND receiver IN (SELECT value FROM json_each(@receivers)))
 WHERE target <> ''
 GROUP BY target ORDER BY count(*) DESC, target LIMIT @limit`

func (d *database) PayloadStarts(ctx context.Context, events []int64) (map[int64]string, error) {
	const sizesSQL = `
SELECT id, octet_length(payload) AS size FROM waybill_event WHERE id IN (SELECT value FROM json_each(@events))`
	return rows.PayloadStarts(ctx, d.searching(), "waybill_event", sizesSQL, events)
}
