package sqlite

import (
	"cmp"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// conditions are those of a WHERE clause. Fields of a filter that are not set add none, so
// that SQLite can use an index for the others.
type conditions struct {
	parts []string
	args  []any
}

func (c *conditions) add(condition string, args ...any) {
	c.parts = append(c.parts, condition)
	c.args = append(c.args, args...)
}

// addIf adds a condition on a value that is set.
func addIf[T comparable](c *conditions, condition string, value T) {
	var zero T
	if value != zero {
		c.add(condition, value)
	}
}

// addList adds a condition on a list. A nil list matches everything.
func addList[T any](c *conditions, column string, list []T) {
	if list != nil {
		c.add(column+` IN (SELECT value FROM json_each(?))`, jsonArray(list))
	}
}

// clause returns the WHERE clause with what follows it.
func (c *conditions) clause(rest string) string {
	if len(c.parts) == 0 {
		return rest
	}
	return ` WHERE ` + strings.Join(c.parts, ` AND `) + rest
}

// query returns a statement with the conditions, an order and the limit of a filter.
func (c *conditions) query(text, order string, n int) (query string, args []any) {
	return text + c.clause(` ORDER BY `+order+` LIMIT ?`), append(c.args, limit(n))
}

// limit returns the limit of a filter. Less than 0 is none, as in SQLite.
func limit(n int) int { return cmp.Or(n, 100) }

func (d *database) deliveryConditions(filter store.Filter) *conditions {
	c := &conditions{}
	addList(c, `id`, filter.IDs)
	addList(c, `event_id`, filter.Events)
	addIf(c, `EXISTS (SELECT 1 FROM waybill_event AS e WHERE e.id = event_id AND e.name = ?)`, filter.Event)
	if keys := d.registry.Keys(filter.Receiver); len(keys) > 1 && keys[0] == filter.Receiver {
		addList(c, `receiver`, keys)
	} else {
		addIf(c, `receiver = ?`, filter.Receiver)
	}
	addIf(c, `target = ?`, filter.Target)
	if filter.Status == waybill.Failed {
		c.add(`status = 'failed'`) // the index of failed rows needs the text
	} else {
		addIf(c, `status = ?`, string(filter.Status))
	}
	addIf(c, `instr(last_error, ?) > 0`, filter.Error)
	addIf(c, `id < ?`, filter.Before)
	if !filter.Since.IsZero() {
		c.add(`due_at >= ?`, filter.Since.UnixMicro())
	}
	addIf(c, `(settled_at IS NULL OR settled_at >= ?)`, micros(filter.SettledSince))
	addIf(c, `(settled_at IS NULL OR settled_at <= ?)`, micros(filter.SettledUntil))
	if filter.Retriable {
		c.add(`(settled_at IS NULL OR ` + hasPayload + ` AND ` + hasFreeKeys + `)`)
	}
	return c
}

// hasFreeKeys renames the outer id first, because the inner tables have such a column too.
const hasFreeKeys = `NOT EXISTS (
SELECT * FROM (SELECT id AS wanted) CROSS JOIN waybill_history AS h
 WHERE delivery_id = wanted AND ` + isSettled + `
   AND (EXISTS (SELECT * FROM waybill_delivery INDEXED BY waybill_delivery_unique_key_1 WHERE unique_key_1 = h.unique_key_1)
     OR EXISTS (SELECT * FROM waybill_delivery INDEXED BY waybill_delivery_unique_key_2 WHERE unique_key_2 = h.unique_key_2)))`

func eventConditions(filter store.EventFilter) *conditions {
	c := &conditions{}
	addList(c, `id`, filter.IDs)
	addIf(c, `name = ?`, filter.Name)
	addIf(c, `COALESCE(correlation_id, CAST(id AS TEXT)) IN (
       WITH asked (value) AS (VALUES (?)) SELECT value FROM asked UNION SELECT uid FROM waybill_event JOIN asked ON id = value)`, filter.CorrelationID)
	addIf(c, `causation_id = ?`, filter.CausationID)
	addIf(c, `id > ?`, filter.After)
	addIf(c, `id < ?`, filter.Before)
	if !filter.Since.IsZero() {
		c.add(`recorded_at >= ?`, filter.Since.UnixMicro())
	}
	return c
}
