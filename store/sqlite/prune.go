package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/prune"
	"github.com/waybill-go/waybill/store/internal/scan"
	"github.com/waybill-go/waybill/store/internal/turns"
)

const (
	// pruneBatch limits the events of one prune, because other transactions wait for it.
	pruneBatch = 100
	// pruneRows is the default of PruneRequest.Rows.
	pruneRows = 1000
	// tallyKept is how long the figures of a minute stay. Status compares the last hour with the
	// same hour a week ago.
	tallyKept = 7*24*time.Hour + 2*time.Hour
)

// Prune deletes old events with their history, or only their payloads.
func (d *database) Prune(ctx context.Context, request store.PruneRequest) (store.Pruned, error) {
	if err := request.Check(); err != nil {
		return store.Pruned{}, err
	}
	request.Rows = cmp.Or(request.Rows, pruneRows)
	ids, next, err := d.oldEvents(ctx, request)
	if err != nil || len(ids) == 0 && request.After != 0 {
		return store.Pruned{Next: next}, err
	}
	return write(ctx, d, fmt.Sprintf("prune what settled %s ago", request.Keep), func(s *step) (store.Pruned, error) {
		batch, err := s.planPrune(request, ids, next)
		if err == nil && !request.DryRun {
			err = s.prune(batch)
		}
		return batch.Pruned, err
	})
}

// dueEventSQL returns a prune.Event at the time ?2, with the request's Keep ?3. Of an event that is
// being deleted it reads only ?4 rows, so that all steps together read it once. LIMIT 1 keeps the
// search by id after an ANALYZE of a small table. Failed deliveries of the receivers ?5 block their keys, and stay.
const dueEventSQL = `
SELECT id, attempts,
       CASE WHEN deletion = 'settled' OR deletion = 'succeeded' AND NOT failed
            THEN keep = 1000000 AND max(recorded_at, ended_at) <= ?2 OR max(recorded_at, ended_at) < ?2 - keep
            ELSE max(recorded_at, ended_at) < ?2 - max(?3, keep) END,
       has_payload AND NOT failed AND keep > 0 AND max(recorded_at, ended_at) < ?2 - keep
  FROM (SELECT id, recorded_at, payload IS NOT NULL AS has_payload, 1000000 * COALESCE(keep_seconds, 0) AS keep,
               CASE WHEN keep_seconds > 0 AND json_valid(headers) THEN json_extract(headers, '$."` + stored.DeleteHeader + `"') END AS deletion
          FROM waybill_event WHERE id = ?1 AND NOT EXISTS (` + owedOfEventSQL + `?1)
           AND (?5 = '[]' OR NOT EXISTS (
               SELECT * FROM waybill_history INDEXED BY waybill_history_event WHERE event_id = ?1 AND outcome = 'failed'
                  AND retried_at IS NULL AND receiver IN (SELECT value FROM json_each(?5)))) LIMIT 1)
 CROSS JOIN (
       SELECT count(*) AS attempts, COALESCE(max(ended_at), 0) AS ended_at, COALESCE(max(outcome = 'failed' AND retried_at IS NULL), 0) AS failed
         FROM (SELECT ended_at, outcome, retried_at FROM waybill_history INDEXED BY waybill_history_event WHERE event_id = ?1 ORDER BY id
                LIMIT COALESCE((SELECT ?4 FROM waybill_event WHERE id = ?1 AND suppressed IS NOT NULL), -1)))`

const owedOfEventSQL = `SELECT * FROM waybill_delivery INDEXED BY sqlite_autoindex_waybill_delivery_1 WHERE event_id = `

// planPrune reads the history of events until a batch is full. It has the write lock, because a
// retry could otherwise follow.
func (s *step) planPrune(request store.PruneRequest, ids []int64, next int64) (prune.Batch, error) {
	due, err := s.prepare(dueEventSQL)
	if err != nil {
		return prune.Batch{}, err
	}
	rules, err := s.allRules()
	if err != nil {
		return prune.Batch{}, err
	}
	most, at, blocking := request.Rows, s.now, jsonArray(turns.Blocking(rules))
	if !request.At.IsZero() {
		at = min(at, request.At.UnixMicro())
	}
	if request.DryRun {
		most = -1
	}
	var events []prune.Event
	var read int64
	for i, id := range ids {
		if read >= int64(request.Rows) {
			next = ids[i-1]
			break
		}
		var event prune.Event
		err := prune.Scan(due.QueryRowContext(s.ctx, id, at, request.Keep.Microseconds(), most, blocking), &event)
		if err != nil && !errors.Is(err, sql.ErrNoRows) {
			return prune.Batch{}, fmt.Errorf("event %d: %w", id, err)
		}
		events, read = append(events, event), read+1+event.Attempts
	}
	return prune.Fill(request, events, next), nil
}

const (
	// prunedAttemptsSQL has the attempts of the events ?1. Of the large event ?2 it has only the first ?3.
	prunedAttemptsSQL = `waybill_history INDEXED BY waybill_history_event
         WHERE event_id IN (SELECT value FROM json_each(?1))
           AND id < COALESCE((SELECT id FROM waybill_history INDEXED BY waybill_history_event
                               WHERE event_id = ?2 ORDER BY id LIMIT 1 OFFSET ?3), 9223372036854775807)`

	// keepSuccessesSQL records the newest deleted success of each receiver, if a killed worker has not.
	// The next heartbeat counts those of the last 15 seconds before ?4.
	keepSuccessesSQL = `
INSERT INTO waybill_tally (minute, receiver, succeeded)
SELECT minute, receiver, 1
  FROM (SELECT max(ended_at) / 60000000 * 60000000 AS minute, receiver FROM ` + prunedAttemptsSQL + `
           AND outcome = 'succeeded' AND ended_at < ?4 - 15000000 GROUP BY receiver) AS newest
 WHERE NOT EXISTS (SELECT * FROM waybill_tally WHERE succeeded > 0 AND receiver = newest.receiver AND minute >= newest.minute)
    ON CONFLICT (minute, receiver) DO UPDATE SET succeeded = 1`

	deleteAttemptsSQL = `DELETE FROM ` + prunedAttemptsSQL
	pruneEventsSQL    = `DELETE FROM waybill_event WHERE id = ?1`
	prunePayloadsSQL  = `UPDATE waybill_event SET payload = NULL WHERE id = ?1`
	markDeletingSQL   = `UPDATE waybill_event SET suppressed = '` + stored.Deleting + `' WHERE id = ?1 AND suppressed IS NULL`
	deleteTalliesSQL  = `DELETE FROM waybill_tally WHERE minute < ?1 AND (minute, receiver) NOT IN (` + lastSuccessesSQL + `)`
)

// prune deletes a batch, and old figures.
func (s *step) prune(batch prune.Batch) (err error) {
	change := func(needed bool, text string, args ...any) {
		if needed && err == nil {
			_, err = s.change(text, args...)
		}
	}
	events := jsonArray(batch.Whole)
	if batch.Large != 0 {
		events = jsonArray([]int64{batch.Large})
	}
	change(batch.Large != 0, markDeletingSQL, batch.Large)
	change(batch.Attempts > 0, keepSuccessesSQL, events, batch.Large, batch.Attempts, s.now)
	change(batch.Attempts > 0, deleteAttemptsSQL, events, batch.Large, batch.Attempts)
	for _, id := range batch.Whole {
		change(true, pruneEventsSQL, id)
	}
	for _, id := range batch.Emptied {
		change(true, prunePayloadsSQL, id)
	}
	change(true, deleteTalliesSQL, s.now-tallyKept.Microseconds())
	return err
}

const (
	oldestEventsSQL = `SELECT id, recorded_at, EXISTS (` + owedOfEventSQL + `waybill_event.id) FROM waybill_event WHERE id > ?1 ORDER BY id LIMIT ?2`

	oldestOfKeepSQL = `
SELECT id, recorded_at, EXISTS (` + owedOfEventSQL + `waybill_event.id) FROM waybill_event INDEXED BY waybill_event_keep
 WHERE keep_seconds = ?3 AND payload IS NOT NULL AND id > ?1 ORDER BY id LIMIT ?2`

	// There are few different ones. It finds each by one step in the index.
	keepsSQL = `
WITH RECURSIVE keep (seconds) AS (
    SELECT min(keep_seconds) FROM waybill_event WHERE keep_seconds > 0 AND payload IS NOT NULL
     UNION ALL
    SELECT (SELECT min(keep_seconds) FROM waybill_event WHERE keep_seconds > seconds AND payload IS NOT NULL)
      FROM keep WHERE seconds IS NOT NULL
)
SELECT seconds FROM keep WHERE seconds IS NOT NULL`
)

// oldEvents returns the ids of events that a prune looks at, and PruneRequest.After for the next
// one. A time in the future, from a wrong clock, ends nothing.
func (d *database) oldEvents(ctx context.Context, request store.PruneRequest) (ids []int64, next int64, err error) {
	request.Limit = min(cmp.Or(request.Limit, pruneBatch), pruneBatch)
	var all []store.OldEvent
	look := func(keep int64, length time.Duration, query string, args ...any) error {
		now := d.now()
		before := now - length.Microseconds()
		if keep > 0 && length == stored.KeepAtOnce {
			before = now + 1
		}
		events, err := find(ctx, d, "look for old events", func(r scan.Row, e *store.OldEvent) error {
			var recordedAt int64
			var owed bool
			err := r.Scan(&e.ID, &recordedAt, &owed)
			e.Keep, e.Old, e.Last = keep, recordedAt < before && !owed, recordedAt >= before && recordedAt <= now
			return err
		}, query, append([]any{request.After, request.Limit}, args...)...)
		all = append(all, events...)
		return err
	}
	if err := look(0, request.Keep, oldestEventsSQL); err != nil {
		return nil, 0, err
	}
	keeps, err := find(ctx, d, "look for old payloads", scan.One[int64], keepsSQL)
	for i := 0; i < len(keeps) && err == nil; i++ {
		err = look(keeps[i], time.Duration(keeps[i])*time.Second, oldestOfKeepSQL, keeps[i])
	}
	ids, next = request.Choose(all)
	return ids, next, err
}
