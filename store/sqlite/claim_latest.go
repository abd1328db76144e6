package sqlite

import (
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow/turns"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

// This file has the statements of a claim in turns that only waybill.Flow.Latest needs.

const recordReplacedSQL = `
INSERT INTO waybill_history (delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts,
       max_attempts, due_at, claimed_by, claimed_at, ended_at, answer, unique_key_1, unique_key_2)
SELECT id, event_id, receiver, target, target_digest, 'cancelled', attempts, starts, max_attempts,
       due_at, claimed_by, claimed_at, @now, @answer, unique_key_1, unique_key_2
  FROM waybill_delivery WHERE id = @id`

const deleteReplacedSQL = `DELETE FROM waybill_delivery WHERE id = @id`

const dueEarlierSQL = `UPDATE waybill_delivery SET due_at = min(due_at, @due_at) WHERE id = @id`

func (t *turnTables) Replace(replacements []turns.Replacement) (replaced []int64, err error) {
	for _, r := range replacements {
		for _, id := range r.Old {
			t.do(recordReplacedSQL, named.Args{"id": id, "now": t.now, "answer": stored.ReplacedAnswer(r.By)})
			if t.do(deleteReplacedSQL, named.Args{"id": id}) {
				replaced = append(replaced, id)
			}
		}
		if !r.DueAt.IsZero() {
			t.do(dueEarlierSQL, named.Args{"id": r.By, "due_at": r.DueAt.UnixMicro()})
		}
	}
	return replaced, t.err
}

const latestEventsSQL = `
SELECT id, recorded_at, not_before, headers FROM waybill_event WHERE id IN (SELECT value FROM json_each(@ids))`

var newestEventReceiver = named.Args{"receiver": stored.NewestEventReceiver}

const forgetNewestEventsSQL = `
DELETE FROM waybill_flow_key WHERE receiver = @receiver AND held_at IN (
       SELECT held_at FROM waybill_flow_key INDEXED BY waybill_flow_key_turn
        WHERE receiver = @receiver AND held_at > ` + ownKeySQL + `
          AND turn_at < COALESCE((SELECT recorded_at FROM waybill_event ORDER BY id LIMIT 1), @now)
        ORDER BY turn_at LIMIT +@limit)`

func (c claimer) ForgetNewestEvents() error {
	args := named.Args{"receiver": stored.NewestEventReceiver, "limit": turns.NewestEventsForgotten}
	return c.Write(c.ctx, sqldb.Exec(forgetNewestEventsSQL, args))
}
