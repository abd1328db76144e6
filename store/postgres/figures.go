package postgres

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/store/internal/rows"
)

func (o *operations) Minutes(ctx context.Context, receivers []string, begin, end time.Time) ([]port.Minute, error) {
	return rows.Minutes(ctx, o.searching(), minutesSQL, receivers, begin, end)
}

// The primary key begins with the minute. So OfSome looks up each minute, and reads no rows of other receivers.
var minutesSQL = rows.MinutesSQL{
	OfAll: sumMinutesSQL + `
 WHERE minute >= @begin::timestamptz AND minute < @end::timestamptz
 GROUP BY minute ORDER BY minute`,

	OfSome: sumMinutesSQL + `
 WHERE minute = ANY(ARRAY(SELECT generate_series(@begin::timestamptz, @end::timestamptz, interval '1 minute')))
   AND minute < @end::timestamptz AND receiver = ANY(@receivers::text[])
 GROUP BY minute ORDER BY minute`,
}

const sumMinutesSQL = `
SELECT minute, sum(succeeded)::bigint, sum(failed)::bigint, sum(retried)::bigint,
       count(bytes) > 0, COALESCE(sum(owed), 0)::bigint
  FROM waybill.tally`

func (o *operations) QueuedSince(ctx context.Context) (map[string]time.Time, error) {
	return rows.QueuedSince(ctx, o.searching(), queuedSinceSQL)
}

const queuedSinceSQL = `
SELECT receiver, min(enqueued_at) FROM waybill.delivery WHERE status = 'claimed' AND taken_at IS NULL GROUP BY receiver`

func (o *operations) BusyKeys(ctx context.Context, receivers []string, limit int) ([]port.BusyKey, error) {
	return rows.BusyKeys(ctx, o.searching(), busyKeysSQL, receivers, limit)
}

// busyKeysSQL has a part for each status, because each has its own index.
const busyKeysSQL = `
SELECT target, count(*), count(*) FILTER (WHERE running), min(due_at)
  FROM (SELECT target, false AS running, due_at FROM waybill.delivery
         WHERE status = 'pending' AND receiver = ANY(@receivers::text[])
         UNION ALL
        SELECT target, taken_at IS NOT NULL, due_at FROM waybill.delivery
         WHERE status = 'claimed' AND receiver = ANY(@receivers::text[])) AS owed
 WHERE target <> ''
 GROUP BY target ORDER BY count(*) DESC, target LIMIT @limit::bigint`

func (o *operations) PayloadStarts(ctx context.Context, events []int64) (map[int64]string, error) {
	const sizesSQL = `SELECT id, pg_column_size(payload) AS size FROM waybill.event WHERE id = ANY(@events::bigint[])`
	return rows.PayloadStarts(ctx, o.searching(), "waybill.event", sizesSQL, events)
}
