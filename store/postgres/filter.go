package postgres

import (
	"fmt"
	"strconv"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/internal/storage/reach"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// limitSQL returns the limit of a filter for a statement.
func limitSQL(limit int) string {
	if limit < 0 {
		return "ALL"
	}
	return strconv.Itoa(rows.Limit(limit))
}

// addDeliveryConditions adds those of a filter, without its status. Tables delivery and history differ in the
// names of two columns.
func (o *operations) addDeliveryConditions(where *rows.Where, filter store.Filter, id, lastError string) {
	where.AddIf(filter.IDs != nil, id+" = ANY(%s::bigint[])", filter.IDs)
	where.AddIf(filter.Events != nil, "event_id = ANY(%s::bigint[])", filter.Events)
	where.AddIf(filter.Event != "", hasEventNameSQL, filter.Event)
	switch receivers := rows.FilteredReceivers(o.registry, filter); {
	case len(receivers) == 1:
		where.AddValue("receiver = %s::text", receivers[0])
	case len(receivers) > 1:
		where.AddValue("receiver = ANY(%s::text[])", receivers)
	}
	where.AddIf(filter.Target != "", "target = %s::text", filter.Target)
	where.AddIf(filter.TaskType != "", hasTaskTypeSQL, rows.TaskTypeText(filter))
	// The first comparison matches the index delivery_retrying.
	where.AddIf(filter.Error != "", lastError+" <> '' AND strpos("+lastError+", %s::text) > 0", filter.Error)
	where.AddIf(!filter.DueBefore.IsZero(), "due_at < %s::timestamptz", filter.DueBefore)
	where.AddIf(filter.Before != 0, id+" < %s::bigint", filter.Before)
}

// OFFSET 0 keeps the planner from a join, which would read all events.
const hasEventNameSQL = `EXISTS (SELECT FROM waybill.event AS e WHERE e.id = event_id AND e.name = %s::text OFFSET 0)`

const hasTaskTypeSQL = `EXISTS (
       SELECT FROM waybill.event AS e
        WHERE e.id = event_id AND strpos(e.headers->>'` + stored.AsynqHeader + `', %s::text) > 0 OFFSET 0)`

// owedConditions select rows of table delivery.
func (o *operations) owedConditions(filter store.Filter) *rows.Where {
	where := &rows.Where{}
	o.addDeliveryConditions(where, filter, "id", "last_error")
	where.AddIf(!filter.Since.IsZero(), "due_at >= %s::timestamptz", filter.Since)
	where.AddIf(!filter.Until.IsZero(), "due_at <= %s::timestamptz", filter.Until)
	if filter.Batch != 0 {
		where.Add(batches.Condition(o, filter, "delivery", false))
	}
	if condition, isOwed := owedStatuses[filter.Status]; isOwed {
		where.Add(condition)
	} else if filter.Status != "" {
		where.Add("false")
	}
	if filter.State == stored.Owed { // so that it can use the indexes of both
		where.Add("(status = 'pending' OR status = 'claimed')")
	} else if filter.State != "" { // the first comparison matches the index of due rows
		later := "available_at > now() AND " + nextAttemptSQL + " > now()"
		where.AddState(filter.State, later, owedStatuses[waybill.Queued])
	}
	return where
}

// owedStatuses are conditions that match the partial indexes.
var owedStatuses = map[waybill.Status]string{
	waybill.Pending: "status = 'pending'",
	waybill.Queued:  "status = 'claimed' AND taken_at IS NULL",
	waybill.Running: "status = 'claimed' AND taken_at IS NOT NULL",
}

// settledConditions select the rows of table history that settled matching deliveries. args are those of the
// statement's earlier conditions.
func (o *operations) settledConditions(filter store.Filter, args ...any) *rows.Where {
	where := &rows.Where{Args: args}
	o.addDeliveryConditions(where, filter, "delivery_id", "error")
	if filter.Batch != 0 {
		where.Add(batches.Condition(o, filter, "history", true))
	}
	where.AddIf(!filter.Since.IsZero(), "ended_at >= %s::timestamptz", filter.Since)
	where.AddIf(!filter.Until.IsZero(), "ended_at <= %s::timestamptz", filter.Until)
	where.AddIf(!filter.Since.IsZero() && !reach.HasIndex(filter), sinceSQL("history", "ended_at"), filter.Since)
	where.AddIf(!filter.SettledSince.IsZero(), "ended_at >= %s::timestamptz", filter.SettledSince)
	where.AddIf(!filter.SettledUntil.IsZero(), "ended_at <= %s::timestamptz", filter.SettledUntil)
	if filter.State != "" {
		where.Add("false")
	}
	if filter.Retriable {
		where.Add(retriableSQL)
	}
	if filter.Status.Settled() { // as a parameter it would not match the index of failed rows
		where.Add("outcome = '" + string(filter.Status) + "' AND retried_at IS NULL")
	} else {
		where.Add(settledSQL)
	}
	return where
}

const retriableSQL = `
       EXISTS (SELECT FROM waybill.event AS e WHERE e.id = event_id AND payload IS NOT NULL OFFSET 0)
   AND NOT EXISTS (SELECT FROM waybill.delivery AS d WHERE d.unique_key_1 = history.unique_key_1 OFFSET 0)
   AND NOT EXISTS (SELECT FROM waybill.delivery AS d WHERE d.unique_key_2 = history.unique_key_2 OFFSET 0)`

// sinceSQL is a condition that leaves out the ids before a time.
func sinceSQL(table, column string) string { return "id >= " + placeSQL(table, column, "%s") }

// placeSQL is an id before all rows since a time. The ids are nearly in the order of the times, so
// it finds the place by bisection, to 100,000 rows. A row has the time when its transaction began,
// so the place is an hour earlier.
func placeSQL(table, column, since string) string {
	return fmt.Sprintf(`(
       WITH RECURSIVE place (low, high) AS (
           SELECT min(id), max(id) FROM waybill.%[1]s
            UNION ALL
           SELECT CASE WHEN older THEN middle ELSE low END, CASE WHEN older THEN high ELSE middle END
             FROM place CROSS JOIN LATERAL (SELECT (low + high) / 2) AS m (middle)
            CROSS JOIN LATERAL (
                  SELECT %[2]s < %[3]s::timestamptz - interval '1 hour' FROM waybill.%[1]s
                   WHERE id >= middle ORDER BY id LIMIT 1) AS t (older)
            WHERE high - low > 100000)
       SELECT max(low) FROM place)`, table, column, since)
}

func eventConditions(filter store.EventFilter) *rows.Where {
	where := &rows.Where{}
	where.AddIf(filter.IDs != nil, "id = ANY(%s::bigint[])", filter.IDs)
	where.AddIf(filter.Name != "", "name = %s::text", filter.Name)
	// The correlation id of an event without one is its own id.
	if filter.CorrelationID != "" {
		first, _ := strconv.ParseInt(filter.CorrelationID, 10, 64)
		uidOfFirst := "(SELECT uid::text FROM waybill.event WHERE id = " + where.Param(first) + "::bigint)"
		where.AddValue("COALESCE(correlation_id, id::text) IN (%s::text, "+uidOfFirst+")", filter.CorrelationID)
	}
	where.AddIf(filter.CausationID != 0, "causation_id = %s::bigint", filter.CausationID)
	if !filter.Since.IsZero() {
		where.AddValue("recorded_at >= %s::timestamptz AND "+sinceSQL("event", "recorded_at"), filter.Since)
	}
	where.AddIf(!filter.Until.IsZero(), "recorded_at <= %s::timestamptz", filter.Until)
	where.AddIf(filter.After != 0, "id > %s::bigint", filter.After)
	where.AddIf(filter.Before != 0, "id < %s::bigint", filter.Before)
	return where
}
