package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/lanes"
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
	keys := o.registry.Keys(request.Receiver)
	err := o.send(ctx,
		exec(pauseSQL, request.Lane, keys, length, by, reason, request.Replace, request.Cause),
		query(&pauses, scan.Pause, pausesSQL+` AND receiver = ANY($1::text[])`, keys))
	if err != nil {
		return store.Pause{}, fmt.Errorf("pause lane %s: %w", request.Lane, err)
	}
	pause, found := lanes.PauseFor(o.registry, pauses, request)
	if !found {
		return store.Pause{}, fmt.Errorf("pause lane %s: it was resumed at the same moment", request.Lane)
	}
	return pause, nil
}

// pauseSQL keeps a pause that ends later. One without an end is later than all others, and
// one that is over counts as none. It writes each key and former lane of a receiver, because
// processes of the release before can still run.
const pauseSQL = `
INSERT INTO waybill.pause AS p (lane, receiver, until, by, reason, since, cause)
SELECT lane, receiver, CASE WHEN $3::bigint > 0 THEN now() + $3::bigint * interval '1 microsecond' END,
       $4::text, $5::text, now(), $7::text
  FROM (SELECT $1::text, unnest($2::text[])
         UNION
        SELECT lane, receiver FROM waybill.pause WHERE receiver = ANY($2::text[]) AND receiver <> '') AS paused (lane, receiver)
 ORDER BY lane, receiver
    ON CONFLICT (lane, receiver) DO UPDATE
   SET until = excluded.until, by = excluded.by, reason = excluded.reason, cause = excluded.cause,
       since = CASE WHEN p.until <= now() THEN excluded.since ELSE p.since END
 WHERE $6::boolean OR p.until < excluded.until OR p.until IS NOT NULL AND excluded.until IS NULL`

func (o *operations) Resume(ctx context.Context, lane, receiver string) (bool, error) {
	var ended []bool
	if err := o.send(ctx, append(o.notifyLane(lane), query(&ended, scan.One, resumeSQL, lane, o.registry.Keys(receiver)))...); err != nil {
		return false, fmt.Errorf("resume lane %s: %w", lane, err)
	}
	return slices.Contains(ended, true), nil
}

const resumeSQL = `
DELETE FROM waybill.pause WHERE receiver = ANY($2::text[]) AND (lane = $1::text OR receiver <> '')
RETURNING until IS NULL OR until > now()`

func (o *operations) Pauses(ctx context.Context) ([]store.Pause, error) {
	stored, err := find(ctx, o, "read the pauses", scan.Pause, pausesSQL+` ORDER BY lane, receiver`)
	return lanes.Pauses(o.registry, stored), err
}

const pausesSQL = `
SELECT lane, receiver, until, by, reason, cause, since, now()
  FROM waybill.pause WHERE (until IS NULL OR until > now())`
