package sqlite

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

const (
	recordCancelSQL = `
INSERT INTO waybill_history (delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts, max_attempts,
       due_at, claimed_by, claimed_at, ended_at, error, unique_key_1, unique_key_2)
SELECT id, event_id, receiver, target, target_digest, 'cancelled', attempts, starts, max_attempts,
       due_at, claimed_by, claimed_at, ?1, last_error, unique_key_1, unique_key_2
  FROM waybill_delivery WHERE id = ?2 AND status = 'pending'`

	cancelSQL = `DELETE FROM waybill_delivery WHERE id = ?2 AND status = 'pending'`

	// The failed attempt stays in the history, and another one settles the delivery instead.
	recordCancelFailedSQL = `
INSERT INTO waybill_history (delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts, max_attempts,
       due_at, claimed_by, claimed_at, ended_at, error, unique_key_1, unique_key_2)
SELECT delivery_id, event_id, receiver, target, target_digest, 'cancelled', attempts, starts, max_attempts,
       due_at, claimed_by, claimed_at, ?1, error, unique_key_1, unique_key_2
  FROM waybill_history WHERE delivery_id = ?2 AND outcome = 'failed' AND retried_at IS NULL`

	cancelFailedSQL = `UPDATE waybill_history SET retried_at = ?1 WHERE delivery_id = ?2 AND outcome = 'failed' AND retried_at IS NULL`

	countClaimedSQL = `SELECT count(*) FROM (` + owedSQL + ` WHERE status = 'claimed')`
)

func (d *database) Cancel(ctx context.Context, filter store.Filter) (cancelled, busy int, err error) {
	cancelled, err = write(ctx, d, "cancel deliveries", func(s *step) (int, error) {
		where := d.deliveryConditions(filter)
		if err := s.QueryRowContext(s.ctx, d.sql(countClaimedSQL+where.clause(``)), where.args...).Scan(&busy); err != nil {
			return 0, err
		}
		record, end := recordCancelSQL, cancelSQL
		switch filter.Status {
		case "", waybill.Pending:
			filter.Status = waybill.Pending
		case waybill.Failed:
			record, end = recordCancelFailedSQL, cancelFailedSQL
		default:
			return 0, nil
		}
		found, err := s.deliveries(filter, d.deliveryConditions(filter), newestFirst)
		if err != nil {
			return 0, err
		}
		var ids []int64
		for _, delivery := range found {
			ids = append(ids, delivery.ID)
			if _, err = s.change(record, s.now, delivery.ID); err == nil {
				_, err = s.change(end, s.now, delivery.ID)
			}
			if err != nil {
				return 0, fmt.Errorf("delivery %d: %w", delivery.ID, err)
			}
		}
		return len(found), s.noteChanged(ids, 0)
	})
	if err != nil {
		busy = 0
	}
	return cancelled, busy, err
}

// AwaitReplays waits for the transaction that writes. Package ops calls it before it selects what to cancel.
func (d *database) AwaitReplays(ctx context.Context, _ store.Filter) error {
	if err := d.step(ctx, func(*step) error { return nil }); err != nil {
		return fmt.Errorf("wait for open replays and retries: %w", err)
	}
	return nil
}
