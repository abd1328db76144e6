package sqlite

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/calls"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
)

const (
	recordCancelSQL = `
INSERT INTO waybill_history (delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts,
       max_attempts, due_at, claimed_by, claimed_at, ended_at, error, unique_key_1, unique_key_2)
SELECT id, event_id, receiver, target, target_digest, 'cancelled', attempts, starts, max_attempts,
       due_at, claimed_by, claimed_at, ?1, last_error, unique_key_1, unique_key_2
  FROM waybill_delivery WHERE id = ?2`

	cancelSQL = `DELETE FROM waybill_delivery WHERE id = ?2`

	// The failed attempt stays in the history, and another one settles the delivery instead.
	recordCancelFailedSQL = `
INSERT INTO waybill_history (delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts,
       max_attempts, due_at, claimed_by, claimed_at, ended_at, error, unique_key_1, unique_key_2)
SELECT delivery_id, event_id, receiver, target, target_digest, 'cancelled', attempts, starts, max_attempts,
       due_at, claimed_by, claimed_at, ?1, error, unique_key_1, unique_key_2
  FROM waybill_history WHERE delivery_id = ?2 AND outcome = 'failed' AND retried_at IS NULL`

	cancelFailedSQL = `
UPDATE waybill_history SET retried_at = ?1 WHERE delivery_id = ?2 AND outcome = 'failed' AND retried_at IS NULL`

	countClaimedSQL = `SELECT count(*) FROM (` + owedSQL + ` WHERE status = 'claimed')`
)

// The followers of a running call are pending, but count as running: see package calls.
var followersSQL = owedSQL + ` AS f WHERE ` + calls.IsFollower(`waybill_delivery`, `f`)

// followers returns those of a filter, whatever its status.
func (s *step) followers(filter store.Filter) ([]int64, error) {
	filter.Status = waybill.Pending
	where := s.db.deliveryConditions(filter)
	return collect(s.ctx, s, scan.One[int64], s.db.sql(`SELECT id FROM (`+followersSQL+`) WHERE `+where.SQL()), where.Args...)
}

func (d *database) Cancel(ctx context.Context, filter store.Filter) (cancelled, busy int, err error) {
	var followers []int64
	err = d.step(ctx, func(s *step) (err error) {
		switch filter.Status {
		case "", waybill.Pending:
			if followers, err = s.followers(filter); err == nil {
				cancelled, err = s.cancelOwed(filter, followers)
			}
		case waybill.Failed:
			cancelled, err = s.cancel(filter, d.deliveryConditions(filter), recordCancelFailedSQL, cancelFailedSQL)
		}
		if err != nil {
			return err
		}
		where := d.deliveryConditions(filter)
		return s.QueryRowContext(s.ctx, d.sql(countClaimedSQL+` WHERE `+where.SQL()), where.Args...).Scan(&busy)
	})
	if err != nil {
		return 0, 0, fmt.Errorf("cancel deliveries: %w", err)
	}
	return cancelled, busy + len(followers), nil
}

func (s *step) cancelOwed(filter store.Filter, except []int64) (int, error) {
	filter.Status = ""
	where := s.db.deliveryConditions(filter)
	where.AddValue(`(status = 'pending' OR %s AND status = 'queued')`, filter.AlsoQueued)
	where.AddIf(len(except) > 0, `id NOT`+inListSQL, jsonArray(except))
	filter.Status = waybill.Pending // it selects the table
	return s.cancel(filter, where, recordCancelSQL, cancelSQL)
}

// cancel runs the statements for each delivery of the filter.
func (s *step) cancel(filter store.Filter, where *rows.Where, statements ...string) (int, error) {
	found, err := s.deliveries(filter, where, newestFirst)
	if err != nil {
		return 0, err
	}
	var ids []int64
	for _, delivery := range found {
		for _, text := range statements {
			if _, err := s.execute(text, s.now, delivery.ID); err != nil {
				return 0, fmt.Errorf("delivery %d: %w", delivery.ID, err)
			}
		}
		ids = append(ids, delivery.ID)
	}
	return len(ids), s.requestTurnsOfChanged(ids, 0)
}

// AwaitReplays waits for the transaction that writes.
func (d *database) AwaitReplays(ctx context.Context, _ store.Filter) error {
	if err := d.step(ctx, func(*step) error { return nil }); err != nil {
		return fmt.Errorf("wait for open replays and retries: %w", err)
	}
	return nil
}
