package postgres

import (
	"context"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
)

func (o *operations) Pause(ctx context.Context, request store.PauseRequest) (store.Pause, error) {
	sql := rows.PauseSQL{Write: pauseSQL, Read: pausesSQL + ` AND receiver = ANY(@receivers::text[])`}
	return rows.Pause(ctx, o, sql, o.registry, request)
}

// pauseSQL counts a pause without an end as later than all others, and one that is over as none.
const pauseSQL = `
INSERT INTO waybill.pause AS p (lane, receiver, until, by, reason, since, cause)
SELECT lane, receiver, CASE WHEN @length::bigint > 0 THEN now() + @length::bigint * interval '1 microsecond' END,
       @by::text, @reason::text, now(), @cause::text
  FROM (SELECT @lane::text, unnest(@receivers::text[])
         UNION
        SELECT lane, receiver FROM waybill.pause WHERE receiver = ANY(@receivers::text[]) AND receiver <> ''
       ) AS paused (lane, receiver)
 ORDER BY lane, receiver
    ON CONFLICT (lane, receiver) DO UPDATE
   SET until = excluded.until, by = excluded.by, reason = excluded.reason, cause = excluded.cause,
       since = CASE WHEN p.until <= now() THEN excluded.since ELSE p.since END
 WHERE @replace::boolean OR p.until < excluded.until OR p.until IS NOT NULL AND excluded.until IS NULL`

func (o *operations) Resume(ctx context.Context, lane, receiver string) (bool, error) {
	return rows.Resume(ctx, o, resumeSQL, o.registry, lane, receiver)
}

const resumeSQL = `
DELETE FROM waybill.pause WHERE receiver = ANY(@receivers::text[]) AND (lane = @lane::text OR receiver <> '')
RETURNING until IS NULL OR until > now()`

func (o *operations) Pauses(ctx context.Context) ([]store.Pause, error) {
	return rows.ReadPauses(ctx, o, pausesSQL+` ORDER BY lane, receiver`, o.registry)
}

const pausesSQL = `
SELECT lane, receiver, until, by, reason, cause, since, now()
  FROM waybill.pause WHERE (until IS NULL OR until > now())`
