package erasure

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/jsonvalue"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// The stores' own searches only read the newest events, or else run as one statement, which times out on a large table.
// An erasure has to look everywhere. So it reads each table in steps, in which the database only leaves out the rows that
// can't match, and compares the rest in Go.

// rowsPerStep is how many rows one statement of a search reads.
const rowsPerStep = 20_000

// Field is the column in which a Search looks.
type Field string

const (
	Payload       Field = "payload"
	DedupeKey     Field = "dedupe_key"
	CorrelationID Field = "correlation_id"
)

// Search selects the events that have a value.
type Search struct {
	Field Field
	Key   string // in the Payload, as in "customer.email"
	Value string
	Name  string // of the events, or empty for all
}

// Matches is the result of a Search.
type Matches struct {
	Events            []int64
	Incoming, Batches []int64 // rows whose event would match, but hasn't been fired yet
	Unsearched        int     // events that have lost their payload, but still have something to erase
	OfOthers          int     // matching events that aren't in Events, because they belong to other services
}

// Run reads the events last, so that it can't miss one that is fired meanwhile.
func (s Search) Run(ctx context.Context, st store.Store) (m Matches, err error) {
	db := st.Tables().Searching()
	if err := db.CheckVisible(ctx, "incoming", "batch", "event"); err != nil {
		return m, err
	}
	if m.Batches, err = s.in(ctx, db, "batch", "next_event", s.matchesCompletion, nil); err != nil {
		return m, err
	}
	if m.Incoming, err = s.in(ctx, db, "incoming", s.Field, s.matches, nil); err != nil {
		return m, err
	}
	if s.Name != "" && m.Incoming != nil {
		byName := Search{Value: s.Name}
		ofName, err := byName.in(ctx, db, "incoming", "name", byName.matches, nil)
		if err != nil {
			return m, err
		}
		slices.Sort(ofName)
		m.Incoming = slices.DeleteFunc(m.Incoming, func(id int64) bool {
			_, found := slices.BinarySearch(ofName, id)
			return !found
		})
	}
	switch s.Field {
	case DedupeKey:
		m.Events, err = withDedupeKey(ctx, st, s.Value)
	case Payload:
		m.Events, err = s.in(ctx, db, "event", s.Field, s.matches, &m.Unsearched)
	default:
		m.Events, err = s.in(ctx, db, "event", s.Field, s.matches, nil)
	}
	if err != nil {
		return m, err
	}
	return m, s.restrict(ctx, st, &m)
}

// restrict leaves the events that have the search's name, and belong to the program's own service or to none. The same value
// can mean someone else in another service, which may also have to keep its events.
func (s Search) restrict(ctx context.Context, st store.Store, m *Matches) error {
	records, err := owners.Read(ctx, st.Tables())
	if err != nil {
		return err
	}
	type event struct {
		id            int64
		name, service string
	}
	read := func(r scan.Row, e *event) error { return r.Scan(&e.id, &e.name, &e.service) }
	own, all := st.Info().Registry.Service(), m.Events
	chosen := own
	m.Events = nil
	for ids := range slices.Chunk(all, idsAtOnce) {
		events, err := sqldb.Find(ctx, st.Tables(), "read the events' services", read, feature.SQL(st.Tables()).names, named.Args{"ids": ids})
		if err != nil {
			return err
		}
		for _, e := range events {
			if s.Name != "" && e.name != s.Name {
				continue
			}
			switch chosen = cmp.Or(chosen, e.service); {
			case e.service == "" || records.Same(e.service, chosen):
				m.Events = append(m.Events, e.id)
			case own == "":
				return input.Errorf("both %s and %s have matching events: erase them one service at a time, with --service", chosen, e.service)
			default:
				m.OfOthers++
			}
		}
	}
	return nil
}

// in returns the rows of a table whose column matches. It also counts the events without a payload if unsearched is set.
func (s Search) in(
	ctx context.Context, db sqldb.Tables, table string, column Field, matches func([]byte) bool, unsearched *int,
) (ids []int64, err error) {
	sql := feature.SQL(db)
	each := func(r scan.Row) error {
		var id int64
		var text []byte
		err := r.Scan(&id, &text)
		if matches(text) {
			ids = append(ids, id)
		}
		return err
	}
	for after := int64(math.MinInt64); after < math.MaxInt64; {
		end, err := sqldb.Find(ctx, db, "search the table "+table, scan.One[int64], sql.endOfStep(table), named.Args{"after": after})
		if err != nil {
			return nil, err
		}
		until, known := cmp.Or(append(end, math.MaxInt64)...), len(ids)
		step := named.Args{"after": after, "until": until}
		reads := []sqldb.Statement{{
			Text: sql.candidates(table, column), Args: []any{step, named.Args{"value": s.Value, "escape": `\`}},
			Reset: func() { ids = ids[:known] }, Each: each,
		}}
		var counts []int
		if unsearched != nil {
			reads = append(reads, sqldb.Query(&counts, scan.One, sql.unsearched, step))
		}
		if err := db.Read(ctx, reads...); err != nil {
			return nil, fmt.Errorf("search the table %s: %w", table, err)
		}
		for _, n := range counts {
			*unsearched += n
		}
		after = until
	}
	return ids, nil
}

// matches also looks into the payload that a failure event quotes, because the original can have been pruned.
func (s Search) matches(text []byte) bool {
	if s.Field != Payload {
		return string(text) == s.Value
	}
	var failure struct {
		Quoted json.RawMessage `json:"event_payload"`
	}
	return has(text, strings.Split(s.Key, "."), s.Value) ||
		(json.Unmarshal(text, &failure) == nil && failure.Quoted != nil && s.matches(failure.Quoted))
}

// matchesCompletion is for the completion event that an open batch has stored. Its fields have the names of the columns.
func (s Search) matchesCompletion(text []byte) bool {
	var fields map[Field]any
	_ = json.Unmarshal(text, &fields) // a damaged one can't be fired either
	value, _ := fields[s.Field].(string)
	return (s.Name == "" || fields["name"] == s.Name) && s.matches([]byte(value))
}

// withDedupeKey returns the events of all services, each of which stores the key in its own way.
func withDedupeKey(ctx context.Context, st store.Store, key string) (events []int64, err error) {
	records, err := owners.Read(ctx, st.Tables())
	if err != nil {
		return nil, err
	}
	uses, err := records.UsesOf(ctx, st.Tables(), key)
	for _, use := range uses {
		events = append(events, use.Event)
	}
	return events, err
}

// has is jsonvalue.Has, but it also looks at each element of a list that the path goes through or ends at.
func has(payload json.RawMessage, path []string, value string) bool {
	var list []json.RawMessage
	var object map[string]json.RawMessage
	switch {
	case jsonvalue.Has(payload, path, value):
		return true
	case json.Unmarshal(payload, &list) == nil:
		return slices.ContainsFunc(list, func(element json.RawMessage) bool { return has(element, path, value) })
	}
	return len(path) > 0 && json.Unmarshal(payload, &object) == nil && has(object[path[0]], path[1:], value)
}
