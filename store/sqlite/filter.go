package sqlite

import (
	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// inListSQL follows a column, and takes a jsonArray.
const inListSQL = ` IN (SELECT value FROM json_each(%s))`

// deliveryConditions select rows of owedSQL and settledSQL.
func (d *database) deliveryConditions(filter store.Filter) *rows.Where {
	where := &rows.Where{}
	where.AddIf(filter.IDs != nil, `id`+inListSQL, jsonArray(filter.IDs))
	where.AddIf(filter.Events != nil, `event_id`+inListSQL, jsonArray(filter.Events))
	where.AddIf(filter.Event != "", hasEventNameSQL, filter.Event)
	if filter.Batch != 0 {
		where.Add(batches.Condition(d, filter, "listed", rows.MatchesSettled(filter)))
	}
	switch receivers := rows.FilteredReceivers(d.registry, filter); {
	case len(receivers) == 1:
		where.AddValue(`receiver = %s`, receivers[0])
	case len(receivers) > 1:
		where.AddValue(`receiver`+inListSQL, jsonArray(receivers))
	}
	where.AddIf(filter.Target != "", `target = %s`, filter.Target)
	where.AddIf(filter.TaskType != "", hasTaskTypeSQL, rows.TaskTypeText(filter))
	if filter.Status == waybill.Failed {
		where.Add(`status = 'failed'`) // the index of failed rows needs the text
	} else {
		where.AddIf(filter.Status != "", `status = %s`, string(filter.Status))
	}
	if filter.State != "" {
		where.AddState(filter.State, `available_at > `+where.Param(d.now()), `status = 'queued'`)
	}
	where.AddIf(filter.Error != "", `instr(last_error, %s) > 0`, filter.Error)
	where.AddIf(filter.Before != 0, `id < %s`, filter.Before)
	where.AddIf(!filter.Since.IsZero(), `COALESCE(settled_at, due_at) >= %s`, micros(filter.Since))
	where.AddIf(!filter.Until.IsZero(), `COALESCE(settled_at, due_at) <= %s`, micros(filter.Until))
	where.AddIf(!filter.DueBefore.IsZero(), `due_at < %s`, micros(filter.DueBefore))
	where.AddIf(!filter.SettledSince.IsZero(), `(settled_at IS NULL OR settled_at >= %s)`, micros(filter.SettledSince))
	where.AddIf(!filter.SettledUntil.IsZero(), `(settled_at IS NULL OR settled_at <= %s)`, micros(filter.SettledUntil))
	if filter.Retriable {
		where.Add(`(settled_at IS NULL OR ` + hasPayload + ` AND ` + hasFreeKeys + `)`)
	}
	return where
}

const hasEventNameSQL = `EXISTS (SELECT 1 FROM waybill_event AS e WHERE e.id = event_id AND e.name = %s)`

const hasTaskTypeSQL = `EXISTS (
SELECT 1 FROM waybill_event AS e
 WHERE e.id = event_id AND instr(e.headers->>'$."` + stored.AsynqHeader + `"', %s) > 0)`

// hasFreeKeys renames the outer id first, because the inner tables have such a column too.
const hasFreeKeys = `NOT EXISTS (
SELECT * FROM (SELECT id AS wanted) CROSS JOIN waybill_history AS h
 WHERE delivery_id = wanted AND ` + isSettled + `
   AND (EXISTS (SELECT * FROM waybill_delivery INDEXED BY waybill_delivery_unique_key_1
                 WHERE unique_key_1 = h.unique_key_1)
     OR EXISTS (SELECT * FROM waybill_delivery INDEXED BY waybill_delivery_unique_key_2
                 WHERE unique_key_2 = h.unique_key_2)))`

func eventConditions(filter store.EventFilter) *rows.Where {
	where := &rows.Where{}
	where.AddIf(filter.IDs != nil, `id`+inListSQL, jsonArray(filter.IDs))
	where.AddIf(filter.Name != "", `name = %s`, filter.Name)
	where.AddIf(filter.CorrelationID != "", correlatedSQL, filter.CorrelationID)
	where.AddIf(filter.CausationID != 0, `causation_id = %s`, filter.CausationID)
	where.AddIf(filter.After != 0, `id > %s`, filter.After)
	where.AddIf(filter.Before != 0, `id < %s`, filter.Before)
	where.AddIf(!filter.Since.IsZero(), `recorded_at >= %s`, micros(filter.Since))
	where.AddIf(!filter.Until.IsZero(), `recorded_at <= %s`, micros(filter.Until))
	return where
}

// correlatedSQL uses that the correlation id of an event without one is its own id.
const correlatedSQL = `COALESCE(correlation_id, CAST(id AS TEXT)) IN (
       WITH asked (value) AS (VALUES (%s))
       SELECT value FROM asked UNION SELECT uid FROM waybill_event JOIN asked ON id = value)`

// filterSQL returns the end of a statement, and adds the limit to the arguments. A negative limit is no limit.
func filterSQL(where *rows.Where, order string, limit int) string {
	return ` WHERE ` + where.SQL() + ` ORDER BY ` + order + ` LIMIT ` + where.Param(rows.Limit(limit))
}
