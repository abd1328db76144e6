package mysql

import (
	"cmp"
	"encoding/json"
	"math"
	"strconv"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// A delivery is owed, and then it is in table delivery. Or the last of its attempts in the history has settled it.
const (
	isSettled = `outcome IN ('succeeded', 'failed', 'cancelled') AND retried_at IS NULL`

	hasPayload = `EXISTS (SELECT 1 FROM waybill_event AS e WHERE e.id = event_id AND payload IS NOT NULL)`
	// hasFreeKeys is for a row h of the history.
	hasFreeKeys = `
       (NOT EXISTS (SELECT 1 FROM waybill_delivery FORCE INDEX (by_unique_key_1) WHERE unique_key_1 = h.unique_key_1))
   AND (NOT EXISTS (SELECT 1 FROM waybill_delivery FORCE INDEX (by_unique_key_2) WHERE unique_key_2 = h.unique_key_2))`
)

var owedStatuses = map[waybill.Status]string{
	waybill.Pending: `status = 'pending'`,
	waybill.Queued:  isQueued,
	waybill.Running: `status = 'claimed' AND taken_at IS NOT NULL`,
}

// owedRows returns what follows FROM for the owed deliveries of a filter. It adds the values to args. Like all statements
// with a choice, it names its index, because the statistics of these tables are out of date after each burst.
func (d *database) owedRows(filter store.Filter, args *rows.Where) string {
	where := d.commonConditions(filter, args, `id`, `last_error`)
	where.AddIf(!filter.Since.IsZero(), `due_at >= %s`, filter.Since)
	where.AddIf(!filter.Until.IsZero(), `due_at <= %s`, filter.Until)
	if filter.Batch != 0 {
		where.Add(batches.Condition(d, filter, "waybill_delivery", false))
	}
	if filter.Status != "" {
		where.Add(cmp.Or(owedStatuses[filter.Status], `false`))
	}
	if filter.State != "" {
		where.AddState(filter.State, nextAttemptSQL+` > @now`, isQueued)
	}
	index := ``
	switch {
	case filter.IDs != nil:
		index = ` FORCE INDEX (PRIMARY)`
	case filter.Events != nil:
		index = ` FORCE INDEX (by_event)`
	case filter.Status == waybill.Queued, filter.Status == waybill.Running:
		index = ` FORCE INDEX (by_due)`
	case filter.State == stored.Retrying:
		index = ` FORCE INDEX (by_retry)`
		where.Add(`retrying = 1`)
	}
	args.Args = where.Args
	return `waybill_delivery` + index + ` WHERE ` + where.SQL()
}

// settledRows is owedRows for the history, which it calls h.
func (d *database) settledRows(filter store.Filter, args *rows.Where) string {
	where := d.commonConditions(filter, args, `delivery_id`, `error`)
	if filter.Batch != 0 {
		where.Add(batches.Condition(d, filter, "h", true))
	}
	where.Add(isSettled)
	where.AddIf(filter.Status != "", `outcome = %s`, name(filter.Status))
	where.AddIf(!filter.Since.IsZero(), `ended_at >= %s`, filter.Since)
	where.AddIf(!filter.Until.IsZero(), `ended_at <= %s`, filter.Until)
	where.AddIf(!filter.SettledSince.IsZero(), `ended_at >= %s`, filter.SettledSince)
	where.AddIf(!filter.SettledUntil.IsZero(), `ended_at <= %s`, filter.SettledUntil)
	if filter.State != "" {
		where.Add(`false`)
	}
	if filter.Retriable {
		where.Add(hasPayload)
	}
	if filter.Retriable && !d.hasSnapshot() { // the committed view lacks the keys that the transaction has freed
		where.Add(hasFreeKeys)
	}
	index := `by_delivery`
	switch {
	case filter.IDs != nil:
	case filter.Events != nil:
		index = `by_event`
	case filter.Status == waybill.Failed:
		index = `by_failure`
		where.Add(`is_failed = 1`)
	case filter.Batch != 0:
		index = `by_event`
	}
	args.Args = where.Args
	return `waybill_history AS h FORCE INDEX (` + index + `) WHERE ` + where.SQL()
}

// commonConditions takes the names of the columns that differ between the two tables.
func (d *database) commonConditions(filter store.Filter, args *rows.Where, id, lastError string) *rows.Where {
	where := &rows.Where{Args: args.Args}
	where.Add(`@visible`)
	where.AddIf(filter.IDs != nil, id+` IN (%s)`, filter.IDs)
	where.AddIf(filter.Events != nil, `event_id IN (%s)`, filter.Events)
	where.AddIf(filter.Event != "", eventValue(`name`)+` = %s`, filter.Event)
	where.AddIf(filter.Receiver != "", `receiver IN (%s)`, names(rows.FilteredReceivers(d.registry, filter)))
	where.AddIf(filter.Target != "", `target = %s`, filter.Target)
	where.AddIf(filter.TaskType != "", `instr(`+eventValue(`headers`)+`, %s) > 0`, inHeaders(rows.TaskTypeText(filter)))
	where.AddIf(filter.Error != "", `instr(`+lastError+`, %s) > 0`, filter.Error)
	where.AddIf(filter.Before != 0, id+` < %s`, filter.Before)
	where.AddIf(!filter.DueBefore.IsZero(), `due_at < %s`, filter.DueBefore)
	return where
}

// eventValue looks up a column of a row's event. With EXISTS, the planner could read all events first.
func eventValue(column string) string {
	return `(SELECT ` + column + ` FROM waybill_event AS e WHERE e.id = event_id)`
}

// inHeaders returns a part of a header as the column headers has it.
func inHeaders(text string) string {
	quoted, _ := json.Marshal(text) // cannot fail on text
	return string(quoted[1 : len(quoted)-1])
}

func eventConditions(filter store.EventFilter) *rows.Where {
	where := &rows.Where{}
	where.Add(`@visible`)
	where.AddIf(filter.IDs != nil, `id IN (%s)`, filter.IDs)
	where.AddIf(filter.Name != "", `name = %s`, filter.Name)
	where.AddIf(filter.CausationID != 0, `causation_id = %s`, filter.CausationID)
	where.AddIf(filter.After != 0, `id > %s`, filter.After)
	where.AddIf(filter.Before != 0, `id < %s`, filter.Before)
	where.AddIf(!filter.Since.IsZero(), `recorded_at >= %s`, filter.Since)
	where.AddIf(!filter.Until.IsZero(), `recorded_at <= %s`, filter.Until)
	if filter.CorrelationID != "" {
		id, _ := strconv.ParseInt(filter.CorrelationID, 10, 64) // no event has the id 0
		uid := `(SELECT uid FROM waybill_event AS first_event WHERE first_event.id = ` + where.Param(id) + `)`
		where.AddValue(`(correlation_id = %s OR correlation_id = `+uid+`)`, filter.CorrelationID)
	}
	return where
}

// limitSQL returns the end of a statement for the limit of a filter.
func limitSQL(limit int) string {
	if limit < 0 {
		return ` LIMIT ` + strconv.FormatInt(math.MaxInt64, 10) // a branch of a union ignores its order without a limit
	}
	return ` LIMIT ` + strconv.Itoa(rows.Limit(limit))
}

// cut applies the limit of a filter.
func cut[T any](all []T, limit int) []T {
	if limit < 0 {
		return all
	}
	return all[:min(len(all), rows.Limit(limit))]
}
