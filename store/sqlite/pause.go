package sqlite

import (
	"context"
	"slices"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/lanes"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// A pause without an end is later than any other. One that is over counts as none. It writes each
// key and former lane of a receiver, because processes of the release before can still run.
const pauseSQL = `
INSERT INTO waybill_pause AS p (lane, receiver, until, by, reason, since, cause)
SELECT lane, receiver, CASE WHEN ?4 > 0 THEN ?1 + ?4 END, ?5, ?6, ?1, ?8
  FROM (SELECT ?2 AS lane, value AS receiver FROM json_each(?3)
         UNION
        SELECT lane, receiver FROM waybill_pause WHERE receiver IN (SELECT value FROM json_each(?3)) AND receiver <> '')
 WHERE true
    ON CONFLICT (lane, receiver) DO UPDATE
   SET until = excluded.until, by = excluded.by, reason = excluded.reason, cause = excluded.cause,
       since = CASE WHEN p.until <= ?1 THEN excluded.since ELSE p.since END
 WHERE ?7 OR p.until < excluded.until OR p.until IS NOT NULL AND excluded.until IS NULL`

func (d *database) Pause(ctx context.Context, request store.PauseRequest) (store.Pause, error) {
	if err := request.Check(); err != nil {
		return store.Pause{}, err
	}
	length := int64(0)
	if request.For > 0 {
		length = max(request.For.Microseconds(), 1) // 0 would be a pause without an end
	}
	return write(ctx, d, "pause lane "+request.Lane, func(s *step) (pause store.Pause, err error) {
		if _, err := s.change(pauseSQL, s.now, request.Lane, jsonArray(d.registry.Keys(request.Receiver)), length,
			store.CleanText(request.By), store.CleanText(request.Reason), request.Replace, request.Cause); err != nil {
			return pause, err
		}
		pauses, err := s.pauses()
		pause, _ = lanes.PauseFor(d.registry, pauses, request)
		return pause, err
	})
}

const resumeSQL = `
DELETE FROM waybill_pause WHERE receiver IN (SELECT value FROM json_each(?3)) AND (lane = ?2 OR receiver <> '')
RETURNING until IS NULL OR until > ?1`

// Resume ends a pause and notifies the lane, because its rows have waited.
func (d *database) Resume(ctx context.Context, lane, receiver string) (bool, error) {
	return write(ctx, d, "resume lane "+lane, func(s *step) (bool, error) {
		ended, err := collect(s.ctx, s, scan.One[bool], d.sql(resumeSQL), s.now, lane, jsonArray(d.registry.Keys(receiver)))
		d.notifier.add(lane, true)
		return slices.Contains(ended, true), err
	})
}

func (d *database) Pauses(ctx context.Context) ([]store.Pause, error) {
	stored, err := find(ctx, d, "read the pauses", scan.Pause, pausesSQL, d.now())
	return lanes.Pauses(d.registry, stored), err
}

const pausesSQL = `
SELECT lane, receiver, until, by, reason, cause, since, ?1 FROM waybill_pause
 WHERE until IS NULL OR until > ?1 ORDER BY lane, receiver`

func (s *step) pauses() ([]store.Pause, error) {
	stored, err := collect(s.ctx, s, scan.Pause, s.db.sql(pausesSQL), s.now)
	return lanes.Pauses(s.db.registry, stored), err
}
