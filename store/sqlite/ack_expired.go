package sqlite

import (
	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow/turns"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/store"
)

// A relay cancels expired rows by the hundred. With two statements for each, that would take as long as running them
// in calls of waybill.OnMany, and a backlog that has grown during a stop would hardly shrink.

// recordExpiriesSQL is recordSQL for a list of claims, each with its error.
const recordExpiriesSQL = `
INSERT INTO waybill_history (delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts,
       max_attempts, due_at, claimed_by, claimed_at, enqueued_at, taken_at, ended_at, error, answer,
       unique_key_1, unique_key_2, failure_unreceived, has_expired)
SELECT d.id, event_id, receiver, target, target_digest, 'cancelled', attempts, starts - (taken_at IS NOT NULL),
       max_attempts, due_at, claimed_by, claimed_at, enqueued_at, taken_at, @now, json_extract(ack.value, '$[3]'), '',
       unique_key_1, unique_key_2, false, true
  FROM json_each(@acks) AS ack CROSS JOIN waybill_delivery AS d NOT INDEXED
 WHERE d.id = json_extract(ack.value, '$[0]') AND status = 'claimed' AND cancelled_at IS NULL
   AND claimed_by = json_extract(ack.value, '$[1]') AND claimed_at = json_extract(ack.value, '$[2]')
RETURNING delivery_id, receiver, target`

const settleExpiriesSQL = `DELETE FROM waybill_delivery WHERE id IN (SELECT value FROM json_each(@ids))`

// recordExpiries returns the rows that it has settled, by their ids. It does nothing unless all acks are plain expiries
// of different rows.
func (s *step) recordExpiries(acks []store.Ack) (map[int64]turns.Ended, error) {
	var list [][]any
	seen := map[int64]bool{}
	for _, ack := range acks {
		plain := store.Ack{Message: ack.Message, Status: waybill.Cancelled, Deferred: true, Error: ack.Error}
		if ack != plain || seen[ack.DeliveryID] {
			return nil, nil
		}
		seen[ack.DeliveryID] = true
		list = append(list, []any{ack.DeliveryID, ack.ClaimedBy, ack.ClaimedAt.UnixMicro(), stored.CleanText(ack.Error)})
	}
	var ended []turns.Ended
	if err := readRows(s, &ended, turns.ScanEnded, recordExpiriesSQL, named.Args{"acks": jsonArray(list), "now": s.now}); err != nil {
		return nil, err
	}
	var ids []int64
	settled := make(map[int64]turns.Ended, len(ended))
	for _, row := range ended {
		ids, settled[row.ID] = append(ids, row.ID), row
	}
	_, err := s.execute(settleExpiriesSQL, named.Args{"ids": jsonArray(ids)})
	return settled, err
}
