package missed

import (
	"encoding/json"

	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

// listEncoding turns lists into the parameters of a database's statements.
type listEncoding interface {
	ids([]int64) any
	watches([]Watch) named.Args
	newWatches(watches []Watch, checked int64) named.Args
	newMisses(misses []missRow, confirmed bool) named.Args
}

// asJSON passes each list as one JSON array.
type asJSON struct{}

func (asJSON) ids(ids []int64) any            { return jsonList(ids) }
func (asJSON) watches(all []Watch) named.Args { return named.Args{"watches": jsonList(all)} }

func (asJSON) newWatches(all []Watch, checked int64) named.Args {
	return named.Args{"watches": jsonList(all), "checked": checked}
}

func (asJSON) newMisses(all []missRow, confirmed bool) named.Args {
	return named.Args{"misses": jsonList(all), "confirmed": confirmed}
}

// asRows passes new rows with all their columns, and existing rows as their primary keys.
type asRows struct{}

func (asRows) ids(ids []int64) any            { return ids }
func (asRows) watches(all []Watch) named.Args { return named.Args{"watches": rowsOf(all, Watch.key)} }

func (asRows) newWatches(all []Watch, checked int64) named.Args {
	return named.Args{"watches": rowsOf(all, func(w Watch) []any { return append(w.key(), jsonList(w.Names), checked) })}
}

func (asRows) newMisses(all []missRow, confirmed bool) named.Args {
	row := func(m missRow) []any { return []any{m.Receiver, m.Kind, m.EventID, m.Event, m.RecordedAt, confirmed} }
	return named.Args{"misses": rowsOf(all, row)}
}

func (w Watch) key() []any { return []any{w.Receiver, w.Kind, w.Event} }

func rowsOf[T any](values []T, row func(T) []any) [][]any {
	rows := make([][]any, len(values))
	for i, value := range values {
		rows[i] = row(value)
	}
	return rows
}

// jsonList puts a list into one parameter.
func jsonList[T any](values []T) string {
	if len(values) == 0 {
		return "[]"
	}
	text, _ := json.Marshal(values) // cannot fail on strings and numbers
	return string(text)
}
