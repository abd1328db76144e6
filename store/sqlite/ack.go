package sqlite

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/turns"
)

// recordSQL writes the end of an attempt that a claim still holds. ?5 is the outcome, ?6 the
// error, ?7 whether a run counts as an attempt, and ?8 the answer.
const recordSQL = `
INSERT INTO waybill_history (delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts, max_attempts,
       due_at, claimed_by, claimed_at, enqueued_at, taken_at, ended_at, error, answer,
       unique_key_1, unique_key_2)
SELECT id, event_id, receiver, target, target_digest, ?5, attempts + (taken_at IS NOT NULL AND ?7),
       starts - (taken_at IS NOT NULL AND NOT ?7), max_attempts,
       due_at, claimed_by, claimed_at, enqueued_at, taken_at, ?1, ?6, ?8,
       unique_key_1, unique_key_2
  FROM waybill_delivery WHERE id = ?2 AND status = 'claimed' AND claimed_by = ?3 AND claimed_at = ?4`

const settleSQL = `DELETE FROM waybill_delivery WHERE id = ?1 AND status = 'claimed' AND claimed_by = ?2 AND claimed_at = ?3` + endedRowSQL

const endedRowSQL = ` RETURNING id, receiver, target`

// The claim stays on the row, because the next one has to be later. ?5 to ?7 are as above,
// and ?8 is the wait.
const retryLaterSQL = `
UPDATE waybill_delivery
   SET status = 'pending', available_at = ?1 + ?8, lease_expires_at = NULL, last_error = ?6,
       attempts = attempts + (taken_at IS NOT NULL AND ?7),
       starts = starts - (taken_at IS NOT NULL AND NOT ?7),
       deferred_at = CASE WHEN ?5 = 'deferred' THEN COALESCE(deferred_at, ?1) END
 WHERE id = ?2 AND status = 'claimed' AND claimed_by = ?3 AND claimed_at = ?4` + endedRowSQL

const endedSQL = `SELECT EXISTS (SELECT * FROM waybill_history WHERE delivery_id = ?1 AND claimed_by = ?2 AND claimed_at = ?3)`

func (d *database) Ack(ctx context.Context, acks []store.Ack) ([]store.AckResult, error) {
	if len(acks) == 0 {
		return nil, nil
	}
	return write(ctx, d, fmt.Sprintf("acknowledge %d deliveries", len(acks)), func(s *step) ([]store.AckResult, error) {
		results := make([]store.AckResult, len(acks))
		var ended []turns.Ended
		for i, ack := range acks {
			row, recorded, err := s.ack(ack)
			if recorded {
				ended = append(ended, row)
			}
			// An earlier try may have recorded it. In the transaction of a receiver that is no
			// success, because what the receiver wrote would be committed twice.
			if err == nil && !recorded && d.bound == nil {
				err = s.QueryRowContext(s.ctx, d.sql(endedSQL), ack.DeliveryID, ack.ClaimedBy, micros(ack.ClaimedAt)).Scan(&recorded)
			}
			if err != nil {
				return nil, fmt.Errorf("delivery %d: %w", ack.DeliveryID, err)
			}
			results[i] = store.Lost
			if recorded {
				results[i] = store.Recorded
			}
		}
		return results, s.note(turns.WithPostponements(ended, acks))
	})
}

// ack reports whether the claim still held the row.
func (s *step) ack(ack store.Ack) (row turns.Ended, held bool, err error) {
	claimedAt, text := micros(ack.ClaimedAt), store.CleanText(ack.Error)
	outcome, counts := ack.Outcome(), ack.IsAttempt()
	rows, err := s.change(recordSQL, s.now, ack.DeliveryID, ack.ClaimedBy, claimedAt, outcome, text, counts, store.CleanText(ack.Answer))
	switch {
	case err != nil || rows == 0:
		return row, false, err
	case ack.Status == waybill.Pending:
		row, err = s.end(retryLaterSQL, s.now, ack.DeliveryID, ack.ClaimedBy, claimedAt, outcome, text, counts, ack.Wait.Microseconds())
	default:
		row, err = s.end(settleSQL, ack.DeliveryID, ack.ClaimedBy, claimedAt)
	}
	return row, true, err
}

// end changes one row, and returns its key.
func (s *step) end(text string, args ...any) (row turns.Ended, err error) {
	statement, err := s.prepare(text)
	if err == nil {
		err = turns.ScanEnded(statement.QueryRowContext(context.WithoutCancel(s.ctx), args...), &row)
	}
	return row, err
}
