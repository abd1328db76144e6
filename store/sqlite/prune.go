package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/engine/batches"
	"github.com/waybill-go/waybill/internal/engine/missed"
	"github.com/waybill-go/waybill/internal/flowrows"
	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/named"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
)

const (
	// pruneBatch limits the events of one prune, because other transactions wait for it.
	pruneBatch = 100
	// pruneRows is the default of PruneRequest.Rows.
	pruneRows = 1000
)

// Prune deletes old events with their history, or only their payloads.
func (d *database) Prune(ctx context.Context, request store.PruneRequest) (store.Pruned, error) {
	if err := request.Check(); err != nil {
		return store.Pruned{}, err
	}
	request.Rows = cmp.Or(request.Rows, pruneRows)
	ids, next, err := d.oldEvents(ctx, request)
	if err != nil || (len(ids) == 0 && request.After != 0) {
		return store.Pruned{Next: next}, err
	}
	if !request.DryRun { // before the write lock, because it reads the history
		if err := missed.CheckBeforePrune(ctx, d, ids); err != nil {
			return store.Pruned{}, err
		}
	}
	return write(ctx, d, fmt.Sprintf("prune what settled %s ago", request.Keep), func(s *step) (store.Pruned, error) {
		batch, err := s.planPrune(request, ids, next)
		if err == nil && !request.DryRun {
			err = s.prune(batch, request.Keep)
		}
		return batch.Pruned, err
	})
}

// dueEventSQL returns the rows.PruneEvent of event @id at the time @at, with the request's @keep. Of an event that
// is being deleted it reads only @rows rows, so that all steps together read it once. LIMIT 1 keeps the search by
// id after an ANALYZE of a small table. Failed deliveries of the receivers @blocking block their keys, and stay.
const dueEventSQL = `
SELECT id, attempts,
       CASE WHEN deletion = 'settled' OR deletion = 'succeeded' AND NOT failed
            THEN keep = 1000000 AND max(recorded_at, ended_at) <= @at OR max(recorded_at, ended_at) < @at - keep
            ELSE max(recorded_at, ended_at) < @at - max(@keep, keep) END,
       has_payload AND NOT failed AND keep > 0 AND max(recorded_at, ended_at) < @at - keep
  FROM (SELECT id, recorded_at, payload IS NOT NULL AS has_payload, 1000000 * COALESCE(keep_seconds, 0) AS keep,
               CASE WHEN keep_seconds > 0 AND json_valid(headers)
                    THEN json_extract(headers, '$."` + stored.DeleteHeader + `"') END AS deletion
          FROM waybill_event
         WHERE id = @id AND NOT EXISTS (` + owedOfEventSQL + `@id)
           AND (@blocking = '[]' OR NOT EXISTS (
               SELECT * FROM waybill_history INDEXED BY waybill_history_event
                WHERE event_id = @id AND outcome = 'failed' AND retried_at IS NULL
                  AND receiver IN (SELECT value FROM json_each(@blocking))))
         LIMIT 1)
 CROSS JOIN (
       SELECT count(*) AS attempts, COALESCE(max(ended_at), 0) AS ended_at,
              COALESCE(max(outcome = 'failed' AND retried_at IS NULL), 0) AS failed
         FROM (SELECT ended_at, outcome, retried_at FROM waybill_history INDEXED BY waybill_history_event
                WHERE event_id = @id ORDER BY id
                LIMIT COALESCE((SELECT @rows FROM waybill_event WHERE id = @id AND suppressed IS NOT NULL), -1)))`

const owedOfEventSQL = `
       SELECT * FROM waybill_delivery INDEXED BY sqlite_autoindex_waybill_delivery_1 WHERE event_id = `

// planPrune reads the history of events until a batch is full. It has the write lock, because a
// retry could otherwise follow.
func (s *step) planPrune(request store.PruneRequest, ids []int64, next int64) (rows.PruneBatch, error) {
	if len(ids) == 0 {
		return rows.FillPrune(request, nil, next), nil
	}
	rules, err := s.allRules()
	if err != nil {
		return rows.PruneBatch{}, err
	}
	args := named.Args{
		"at":       s.now,
		"keep":     request.Keep.Microseconds(),
		"rows":     request.Rows,
		"blocking": jsonArray(flowrows.Blocking(rules)),
	}
	if !request.At.IsZero() {
		args["at"] = min(s.now, request.At.UnixMicro())
	}
	if request.DryRun {
		args["rows"] = -1 // no limit
	}
	var events []rows.PruneEvent
	var read int64
	for i, id := range ids {
		if read >= int64(request.Rows) {
			next = ids[i-1]
			break
		}
		event, err := s.dueEvent(id, args)
		if err != nil {
			return rows.PruneBatch{}, fmt.Errorf("event %d: %w", id, err)
		}
		events = append(events, event)
		read += 1 + event.Attempts
	}
	if err := rows.KeepMembers(s.ctx, s.db, stepWriter{s}, events); err != nil {
		return rows.PruneBatch{}, err
	}
	return rows.FillPrune(request, events, next), nil
}

// dueEvent returns the zero value for an event that must stay.
func (s *step) dueEvent(id int64, args named.Args) (event rows.PruneEvent, err error) {
	due, values, err := s.number(dueEventSQL, args, named.Args{"id": id})
	if err != nil {
		return event, err
	}
	err = rows.ScanPruneEvent(s.QueryRowContext(s.ctx, due, values...), &event)
	if errors.Is(err, sql.ErrNoRows) {
		return event, nil
	}
	return event, err
}

const (
	// prunedAttemptsSQL has the attempts of @events. Of the event @large it has only the first @attempts.
	prunedAttemptsSQL = `waybill_history INDEXED BY waybill_history_event
         WHERE event_id IN (SELECT value FROM json_each(@events))
           AND id < COALESCE((SELECT id FROM waybill_history INDEXED BY waybill_history_event
                               WHERE event_id = @large ORDER BY id LIMIT 1 OFFSET @attempts), 9223372036854775807)`

	// keepSuccessesSQL records the newest deleted success of each receiver, if a killed worker has not.
	// The next heartbeat counts those of the last 15 seconds.
	keepSuccessesSQL = `
INSERT INTO waybill_tally (minute, receiver, succeeded)
SELECT minute, receiver, 1
  FROM (SELECT max(ended_at) / 60000000 * 60000000 AS minute, receiver FROM ` + prunedAttemptsSQL + `
           AND outcome = 'succeeded' AND ended_at < @now - 15000000 GROUP BY receiver) AS newest
 WHERE NOT EXISTS (
       SELECT * FROM waybill_tally WHERE succeeded > 0 AND receiver = newest.receiver AND minute >= newest.minute)
    ON CONFLICT (minute, receiver) DO UPDATE SET succeeded = 1`

	deleteAttemptsSQL = `DELETE FROM ` + prunedAttemptsSQL
	pruneEventsSQL    = `DELETE FROM waybill_event WHERE id = ?1`
	prunePayloadsSQL  = `UPDATE waybill_event SET payload = NULL WHERE id = ?1`
	markDeletingSQL   = `
UPDATE waybill_event SET suppressed = '` + stored.Deleting + `' WHERE id = ?1 AND suppressed IS NULL`
	deleteTalliesSQL = `
DELETE FROM waybill_tally WHERE minute < ?1 AND (minute, receiver) NOT IN (` + lastSuccessesSQL + `)`
)

// prune deletes events, old figures, and the batches that ended more than keep ago.
func (s *step) prune(batch rows.PruneBatch, keep time.Duration) error {
	if err := taskrows.RecordPruned(s.ctx, s.db, stepWriter{s}, batch.Whole); err != nil {
		return err
	}
	var statements []sqldb.Statement
	events := batch.Whole
	if batch.Large != 0 {
		events = []int64{batch.Large}
		statements = append(statements, sqldb.Exec(markDeletingSQL, batch.Large))
	}
	if batch.Attempts > 0 {
		attempts := named.Args{"events": jsonArray(events), "large": batch.Large, "attempts": batch.Attempts}
		statements = append(statements, sqldb.Exec(keepSuccessesSQL, attempts), sqldb.Exec(deleteAttemptsSQL, attempts))
	}
	for _, id := range batch.Whole {
		statements = append(statements, sqldb.Exec(pruneEventsSQL, id))
	}
	for _, id := range batch.Emptied {
		statements = append(statements, sqldb.Exec(prunePayloadsSQL, id))
	}
	statements = append(statements, sqldb.Exec(deleteTalliesSQL, s.now-rows.TalliesKept.Microseconds()))
	return s.run(append(statements, batches.Prune(s.db, keep)...)...)
}

const (
	oldestEventsSQL = `
SELECT id, recorded_at, EXISTS (` + owedOfEventSQL + `waybill_event.id)
  FROM waybill_event WHERE id > ?1 ORDER BY id LIMIT ?2`

	oldestOfKeepSQL = `
SELECT id, recorded_at, EXISTS (` + owedOfEventSQL + `waybill_event.id)
  FROM waybill_event INDEXED BY waybill_event_keep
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

// oldEvents returns the ids of events that a prune looks at, and PruneRequest.After for the next one.
func (d *database) oldEvents(ctx context.Context, request store.PruneRequest) (ids []int64, next int64, err error) {
	request.Limit = min(cmp.Or(request.Limit, pruneBatch), pruneBatch)
	all, err := d.oldestEvents(ctx, request, 0)
	if err != nil {
		return nil, 0, err
	}
	keeps, err := find(ctx, d, "look for old payloads", scan.One[int64], keepsSQL)
	if err != nil {
		return nil, 0, err
	}
	for _, keep := range keeps {
		events, err := d.oldestEvents(ctx, request, keep)
		if err != nil {
			return nil, 0, err
		}
		all = append(all, events...)
	}
	ids, next = request.Choose(all)
	return ids, next, nil
}

// oldestEvents reads those with an own Keep of that many seconds. For 0 it reads all events, and applies the
// request's Keep. A time in the future, from a wrong clock, ends nothing.
func (d *database) oldestEvents(ctx context.Context, request store.PruneRequest, keep int64) ([]store.OldEvent, error) {
	text := oldestEventsSQL
	args := []any{request.After, request.Limit}
	length := request.Keep
	if keep > 0 {
		text = oldestOfKeepSQL
		args = append(args, keep)
		length = time.Duration(keep) * time.Second
	}
	now := d.now()
	before := now - length.Microseconds()
	if keep > 0 && length == stored.KeepAtOnce {
		before = now + 1
	}
	read := func(r scan.Row, e *store.OldEvent) error {
		var recordedAt int64
		var owed bool
		err := r.Scan(&e.ID, &recordedAt, &owed)
		e.Keep = keep
		e.Old = recordedAt < before && !owed
		e.Last = recordedAt >= before && recordedAt <= now
		return err
	}
	return find(ctx, d, "look for old events", read, text, args...)
}
