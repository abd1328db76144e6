package postgres

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
	"github.com/waybill-go/waybill/store/internal/turns"
)

func (o *operations) Ack(ctx context.Context, acks []store.Ack) ([]store.AckResult, error) {
	if o.tx != nil && o.tx.state != nil {
		if err := o.tx.state(); err != nil {
			return nil, err
		}
	}
	results := make([]store.AckResult, len(acks))
	for _, round := range distinct(column(acks, messageOf)) {
		if err := o.ackBatch(ctx, acks, round, results); err != nil {
			return nil, fmt.Errorf("acknowledge %d deliveries: %w", len(round), err)
		}
	}
	return results, nil
}

func messageOf(ack store.Ack) waybill.Message { return ack.Message }

// distinct groups the indexes of messages so that no delivery occurs twice in a group,
// because a statement compares each row with one claim.
func distinct(messages []waybill.Message) (rounds [][]int) {
	seen := map[int64]int{}
	for i, message := range messages {
		n := seen[message.DeliveryID]
		seen[message.DeliveryID]++
		if n == len(rounds) {
			rounds = append(rounds, nil)
		}
		rounds[n] = append(rounds[n], i)
	}
	return rounds
}

// ackBatch records the acks with these indexes.
func (o *operations) ackBatch(ctx context.Context, acks []store.Ack, indexes []int, results []store.AckResult) error {
	var settled, retried []store.Ack
	missing := make(map[int64]int, len(indexes)) // indexes of the acks without an answer, by delivery id
	for _, i := range indexes {
		missing[acks[i].DeliveryID] = i
		if acks[i].Status == waybill.Pending {
			retried = append(retried, acks[i])
		} else {
			settled = append(settled, acks[i])
		}
	}
	lock := lockSQL
	if o.tx != nil && o.tx.run {
		// An answer of busy would undo the run. An extension of its lease locks the row for a moment.
		lock = awaitLockSQL
	}
	var ended, again []turns.Ended
	statements := o.endAbandoned()
	if len(settled) > 0 {
		statements = append(statements, query(&ended, turns.ScanEnded, settleSQL(lock), ackArgs(settled)...))
	}
	if len(retried) > 0 {
		args := append(ackArgs(retried), column(retried, func(a store.Ack) int64 { return a.Wait.Microseconds() }), column(retried, store.Ack.IsAttempt))
		statements = append(statements, query(&again, turns.ScanEnded, retryLaterSQL(lock), args...))
	}
	if err := o.planned().send(ctx, statements...); err != nil {
		return err
	}
	ended = append(ended, turns.WithPostponements(again, retried)...)
	for _, row := range ended {
		results[missing[row.ID]] = store.Recorded
		delete(missing, row.ID)
	}
	o.note(ctx, ended)
	return o.explainAcks(ctx, acks, missing, results)
}

// explainAcks finds out why rows were not found under their claims.
func (o *operations) explainAcks(ctx context.Context, acks []store.Ack, missing map[int64]int, results []store.AckResult) error {
	if len(missing) == 0 {
		return nil
	}
	var held []waybill.Message
	for _, i := range missing {
		held = append(held, acks[i].Message)
		results[i] = store.Lost
	}
	type foundClaim struct {
		id       int64
		recorded bool
	}
	read := func(r scan.Row, found *foundClaim) error { return r.Scan(&found.id, &found.recorded) }
	rows, err := find(ctx, o, fmt.Sprintf("look for %d claims in the history", len(missing)), read, findClaimsSQL, claimArgs(held)...)
	if err != nil {
		return err
	}
	for _, row := range rows {
		switch {
		case !row.recorded:
			results[missing[row.id]] = store.Busy
		case o.tx == nil || !o.tx.run:
			results[missing[row.id]] = store.Recorded // by an earlier try
		}
		// Inside Transaction it is lost. Otherwise the run's writes would be committed twice.
	}
	return nil
}

// findClaimsSQL finds claims on rows that another session locks, and in the history.
const findClaimsSQL = `
SELECT id, false FROM (` + heldSQL + `) AS locked
 UNION ALL
SELECT delivery_id, true FROM waybill.history
 WHERE delivery_id = ANY($1::bigint[])
   AND claimed_by = ($2::text[])[array_position($1::bigint[], delivery_id)]
   AND claimed_at = ($3::timestamptz[])[array_position($1::bigint[], delivery_id)]`

// ackArgs are the parameters $1 to $6 of statements that record outcomes.
func ackArgs(acks []store.Ack) []any {
	return append(claimArgs(column(acks, messageOf)), column(acks, store.Ack.Outcome),
		column(acks, func(a store.Ack) string { return store.CleanText(a.Error) }),
		column(acks, func(a store.Ack) string { return store.CleanText(a.Answer) }))
}

// settleSQL moves rows to the history. The time is the clock's, because the transaction of
// a receiver can be old.
func settleSQL(lock string) string {
	// The place saves a second lookup. It misses a row that has changed since the statement began,
	// which counts as busy. That is likely after a wait for its lock.
	key := "ctid"
	if lock == awaitLockSQL {
		key = "id"
	}
	return `
WITH settled AS (
    DELETE FROM waybill.delivery WHERE ` + key + ` = ANY(ARRAY(SELECT ` + key + heldRowsSQL + lock + `))
    RETURNING *, array_position($1::bigint[], id) AS n
)` + recordSQL + `
SELECT id, event_id, receiver, target, target_digest, ($4::text[])[n],
       attempts + CASE WHEN taken_at IS NULL THEN 0 ELSE 1 END, starts, max_attempts,
       due_at, claimed_by, claimed_at, enqueued_at, taken_at, clock_timestamp(), ($6::text[])[n], ($5::text[])[n],
       unique_key_1, unique_key_2
  FROM settled
RETURNING delivery_id, receiver, target`
}

// retryLaterSQL makes rows pending again. A run that does not count is neither an attempt
// nor a start.
func retryLaterSQL(lock string) string {
	return `
WITH retried AS (
    UPDATE waybill.delivery AS d
       SET (status, lease_expires_at, last_error, available_at, attempts, starts, deferred_at) = (
           SELECT 'pending', NULL::timestamptz, ($5::text[])[n],
                  clock_timestamp() + ($7::bigint[])[n] * interval '1 microsecond',
                  attempts + CASE WHEN taken_at IS NOT NULL AND counts THEN 1 ELSE 0 END,
                  starts - CASE WHEN taken_at IS NULL OR counts THEN 0 ELSE 1 END,
                  CASE WHEN ($4::text[])[n] = 'deferred' THEN COALESCE(deferred_at, clock_timestamp()) END
             FROM (SELECT n, ($8::boolean[])[n] AS counts FROM array_position($1::bigint[], d.id) AS n) AS ack)
     WHERE id = ANY(ARRAY(` + heldSQL + lock + `))
    RETURNING *, array_position($1::bigint[], id) AS n
)` + recordSQL + `
SELECT id, event_id, receiver, target, target_digest, ($4::text[])[n], attempts, starts, max_attempts,
       due_at, claimed_by, claimed_at, enqueued_at, taken_at, clock_timestamp(), ($6::text[])[n], last_error, NULL, NULL
  FROM retried
RETURNING delivery_id, receiver, target`
}

// recordSQL begins a statement that writes ended attempts.
const recordSQL = `
INSERT INTO waybill.history (delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts, max_attempts,
       due_at, claimed_by, claimed_at, enqueued_at, taken_at, ended_at, answer, error,
       unique_key_1, unique_key_2)`
