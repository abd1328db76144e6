package postgres

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

func (o *operations) Pause(ctx context.Context, request store.PauseRequest) (store.Pause, error) {
	if err := request.Check(); err != nil {
		return store.Pause{}, err
	}
	length := request.For.Microseconds()
	if request.For > 0 {
		length = max(length, 1) // 0 is without an end
	}
	var pauses []store.Pause
	by, reason := store.CleanText(request.By), store.CleanText(request.Reason)
	err := o.send(ctx,
		exec(pauseSQL, request.Lane, request.Receiver, length, by, reason, request.Replace, request.Cause),
		query(&pauses, scan.Pause, pausesSQL+` AND lane = $1::text AND receiver = $2::text`, request.Lane, request.Receiver))
	if err != nil {
		return store.Pause{}, fmt.Errorf("pause lane %s: %w", request.Lane, err)
	}
	if len(pauses) == 0 {
		return store.Pause{}, fmt.Errorf("pause lane %s: it was resumed at the same moment", request.Lane)
	}
	return pauses[0], nil
}

// pauseSQL keeps a pause that ends later. One without an end is later than all others, and
// one that is over counts as none.
const pauseSQL = `
INSERT INTO waybill.pause AS p (lane, receiver, until, by, reason, since, cause)
VALUES ($1::text, $2::text, CASE WHEN $3::bigint > 0 THEN now() + $3::bigint * interval '1 microsecond' END,
        $4::text, $5::text, now(), $7::text)
    ON CONFLICT (lane, receiver) DO UPDATE
   SET until = excluded.until, by = excluded.by, reason = excluded.reason, cause = excluded.cause,
       since = CASE WHEN p.until <= now() THEN excluded.since ELSE p.since END
 WHERE $6::boolean OR p.until < excluded.until OR p.until IS NOT NULL AND excluded.until IS NULL`

func (o *operations) Resume(ctx context.Context, lane, receiver string) (bool, error) {
	var ended []bool
	if err := o.send(ctx, append(o.notifyLane(lane), query(&ended, scan.One, resumeSQL, lane, receiver))...); err != nil {
		return false, fmt.Errorf("resume lane %s: %w", lane, err)
	}
	return len(ended) > 0 && ended[0], nil
}

const resumeSQL = `
DELETE FROM waybill.pause WHERE lane = $1::text AND receiver = $2::text
RETURNING until IS NULL OR until > now()`

func (o *operations) Pauses(ctx context.Context) ([]store.Pause, error) {
	return find(ctx, o, "read the pauses", scan.Pause, pausesSQL+` ORDER BY lane, receiver`)
}

const pausesSQL = `
SELECT lane, receiver, until, by, reason, cause, since, now()
  FROM waybill.pause WHERE (until IS NULL OR until > now())`
