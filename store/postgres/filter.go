package postgres

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// conditions are the WHERE clause of a filter. It has only the fields that are set, so
// that each combination gets its own plan.
type conditions struct {
	texts []string
	args  []any
}

// add adds a condition. Its %s stands for the value's parameter.
func (c *conditions) add(text string, value any) {
	c.texts = append(c.texts, strings.ReplaceAll(text, "%s", c.param(value)))
}

// addIf adds a condition on a field of a filter that is set.
func (c *conditions) addIf(set bool, text string, value any) {
	if set {
		c.add(text, value)
	}
}

func (c *conditions) param(value any) string {
	c.args = append(c.args, value)
	return fmt.Sprintf("$%d", len(c.args))
}

func (c *conditions) text() string {
	return strings.Join(append([]string{"true"}, c.texts...), " AND ")
}

const defaultLimit = 100

// limitSQL returns the limit of a filter for a statement. A negative one is no limit.
func limitSQL(limit int) string {
	switch {
	case limit < 0:
		return "ALL"
	case limit == 0:
		return strconv.Itoa(defaultLimit)
	}
	return strconv.Itoa(limit)
}

// deliveryConditions are those of a filter, without its status. Tables delivery and
// history differ in the names of two columns.
func (o *operations) deliveryConditions(filter store.Filter, id, lastError string, args []any) *conditions {
	c := &conditions{args: args}
	c.addIf(filter.IDs != nil, id+" = ANY(%s::bigint[])", filter.IDs)
	c.addIf(filter.Events != nil, "event_id = ANY(%s::bigint[])", filter.Events)
	// OFFSET 0 keeps the planner from a join, which would read all events.
	c.addIf(filter.Event != "", "EXISTS (SELECT FROM waybill.event AS e WHERE e.id = event_id AND e.name = %s::text OFFSET 0)", filter.Event)
	if keys := o.registry.Keys(filter.Receiver); len(keys) > 1 && keys[0] == filter.Receiver {
		c.add("receiver = ANY(%s::text[])", keys)
	} else {
		c.addIf(filter.Receiver != "", "receiver = %s::text", filter.Receiver)
	}
	c.addIf(filter.Target != "", "target = %s::text", filter.Target)
	c.addIf(filter.Error != "", lastError+" <> '' AND strpos("+lastError+", %s::text) > 0", filter.Error) // as in the index delivery_retrying
	c.addIf(!filter.Since.IsZero(), "due_at >= %s::timestamptz", filter.Since)
	c.addIf(filter.Before != 0, id+" < %s::bigint", filter.Before)
	return c
}

// owedConditions select rows of table delivery. args are those of the statement before.
func (o *operations) owedConditions(filter store.Filter, args ...any) *conditions {
	c := o.deliveryConditions(filter, "id", "last_error", args)
	if filter.Status != "" {
		c.texts = append(c.texts, cmp.Or(owedStatuses[filter.Status], "false"))
	}
	return c
}

// owedStatuses are conditions that match the partial indexes.
var owedStatuses = map[waybill.Status]string{
	waybill.Pending: "status = 'pending'",
	waybill.Queued:  "status = 'claimed' AND taken_at IS NULL",
	waybill.Running: "status = 'claimed' AND taken_at IS NOT NULL",
}

// settledConditions select the rows of table history that settled matching deliveries.
func (o *operations) settledConditions(filter store.Filter, args ...any) *conditions {
	c := o.deliveryConditions(filter, "delivery_id", "error", args)
	// A delivery ends after it is due.
	c.addIf(!filter.Since.IsZero() && !hasIndex(filter), sinceSQL("history", "ended_at"), filter.Since)
	c.addIf(!filter.SettledSince.IsZero(), "ended_at >= %s::timestamptz", filter.SettledSince)
	c.addIf(!filter.SettledUntil.IsZero(), "ended_at <= %s::timestamptz", filter.SettledUntil)
	if filter.Retriable {
		c.texts = append(c.texts, retriableSQL)
	}
	if filter.Status.Settled() { // as a parameter it would not match the index of failed rows
		c.texts = append(c.texts, "outcome = '"+string(filter.Status)+"' AND retried_at IS NULL")
	} else {
		c.texts = append(c.texts, settledSQL)
	}
	return c
}

const retriableSQL = `
       EXISTS (SELECT FROM waybill.event AS e WHERE e.id = event_id AND payload IS NOT NULL OFFSET 0)
   AND NOT EXISTS (SELECT FROM waybill.delivery AS d WHERE d.unique_key_1 = history.unique_key_1 OFFSET 0)
   AND NOT EXISTS (SELECT FROM waybill.delivery AS d WHERE d.unique_key_2 = history.unique_key_2 OFFSET 0)`

// hasIndex reports whether an index has the settled deliveries of a filter. Otherwise a
// search reads the history.
func hasIndex(filter store.Filter) bool {
	return filter.IDs != nil || filter.Events != nil || filter.Status == waybill.Failed
}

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
                  SELECT %[2]s < %[3]s::timestamptz - interval '1 hour' FROM waybill.%[1]s WHERE id >= middle ORDER BY id LIMIT 1) AS t (older)
            WHERE high - low > 100000)
       SELECT max(low) FROM place)`, table, column, since)
}

func eventConditions(filter store.EventFilter) *conditions {
	c := &conditions{}
	c.addIf(filter.IDs != nil, "id = ANY(%s::bigint[])", filter.IDs)
	c.addIf(filter.Name != "", "name = %s::text", filter.Name)
	// The correlation id of an event without one is its own id.
	if filter.CorrelationID != "" {
		first, _ := strconv.ParseInt(filter.CorrelationID, 10, 64)
		c.add("COALESCE(correlation_id, id::text) IN (%s::text, (SELECT uid::text FROM waybill.event WHERE id = "+c.param(first)+"::bigint))",
			filter.CorrelationID)
	}
	c.addIf(filter.CausationID != 0, "causation_id = %s::bigint", filter.CausationID)
	c.addIf(!filter.Since.IsZero(), "recorded_at >= %s::timestamptz AND "+sinceSQL("event", "recorded_at"), filter.Since)
	c.addIf(filter.After != 0, "id > %s::bigint", filter.After)
	c.addIf(filter.Before != 0, "id < %s::bigint", filter.Before)
	return c
}
