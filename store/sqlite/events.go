package sqlite

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// selectEventsSQL selects what scan.Event reads, with an expression for the payload.
func selectEventsSQL(payload string) string {
	return `
SELECT id, uid, name, version, ` + payload + `, headers, recorded_at, COALESCE(occurred_at, recorded_at),
       COALESCE(correlation_id, CAST(id AS TEXT)), COALESCE(causation_id, 0)
  FROM waybill_event`
}

var (
	eventsSQL = selectEventsSQL("payload")
	eventSQL  = eventsSQL + ` WHERE id = ?1`
)

func (d *database) Events(ctx context.Context, filter store.EventFilter) ([]*waybill.Event, error) {
	text := eventsSQL
	if filter.NoPayload {
		text = selectEventsSQL("NULL")
	}
	query, args := eventConditions(filter).query(text, `id`, filter.Limit)
	return find(ctx, d, "read events", scan.Event, query, args...)
}

// searched is how many of the newest events a search looks at, unless it says otherwise.
const searched = 100_000

// A number is compared as the payload has it, and an object or array has no value. SQLite
// cannot read every payload, and an error would end the search.
const hasValue = `CASE WHEN json_valid(payload) THEN
       CASE WHEN json_type(payload, ?) = 'text' THEN payload ->> ? = ?
            WHEN json_type(payload, ?) IN ('integer', 'real', 'true', 'false') THEN payload -> ? = ? END END`

func (d *database) FindEvents(ctx context.Context, search store.Search) ([]*waybill.Event, error) {
	where := eventConditions(store.EventFilter{Since: search.Since})
	if search.Since.IsZero() {
		where.add(`id > COALESCE((SELECT id FROM waybill_event ORDER BY id DESC LIMIT 1 OFFSET ?), 0)`, cmp.Or(search.Events, searched))
	}
	if search.Headers != "" {
		where.add(`instr(headers, ?) > 0`, search.Headers)
	} else {
		path := jsonPath(search.Path)
		where.add(hasValue, path, path, search.Value, path, path, search.Value)
	}
	query, args := where.query(eventsSQL, `id DESC`, search.Limit)
	return find(ctx, d.searching(), "search events", scan.Event, query, args...)
}

// jsonPath quotes the keys, because they may have dots and quotes.
func jsonPath(keys []string) string {
	path := "$"
	for _, key := range keys {
		quoted, _ := json.Marshal(key) // cannot fail on text
		path += "." + string(quoted)
	}
	return path
}
