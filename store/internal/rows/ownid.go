package rows

import (
	"context"
	"fmt"
	"strings"

	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
)

// One statement reads all tables, because a relay can fire an incoming row between two. Each query returns the kind
// of a match and its id. {} is the prefix of the tables, and {matches} the condition for the ids.
const (
	byDedupeKeySQL = `SELECT 'event', id FROM {}event WHERE {matches} AND dedupe_key = `

	// No index has the correlation ids. The subqueries keep the planner from a join, which would read all events.
	byCorrelationSQL = `
SELECT 'event', id FROM {}event WHERE id > COALESCE({older}, 0) AND {matches}
 UNION SELECT 'event', id FROM {}event WHERE %[1]s AND {matches}
 UNION SELECT 'event', event_id FROM {}delivery WHERE (SELECT {matches} FROM {}event WHERE id = event_id)
 UNION SELECT 'event', event_id FROM {}history
        WHERE outcome = 'failed' AND retried_at IS NULL AND (SELECT {matches} FROM {}event WHERE id = event_id)
 UNION SELECT 'partial', id FROM {}event WHERE id = (SELECT min(id) FROM {}event) AND id <= {older} AND NOT (%[1]s)`

	// A row with a dedupe key that is in use gives no event. In SQLite, a producer can write bytes into these columns.
	amongIncomingSQL = `
SELECT 'incoming', id FROM (
       SELECT id, CAST(dedupe_key AS text) AS dedupe_key, CAST(correlation_id AS text) AS correlation_id
         FROM {}incoming) AS i
 WHERE {matches} AND (SELECT id FROM {}event WHERE dedupe_key = i.dedupe_key) IS NULL`
)

// FindByOwnIDs is port.Driver.FindByOwnIDs. since selects the events of the period, and is empty without one.
func FindByOwnIDs(
	ctx context.Context, db sqldb.DB, prefix string, hasIncoming bool, ids port.OwnIDs, since *Where,
) (port.Matches, error) {
	var queries []string
	var where Where
	if ids.DedupeKey == "" || ids.Either {
		where.Args = since.Args
		queries = append(queries, fmt.Sprintf(byCorrelationSQL, fmt.Sprint(since.Args != nil, " AND ", since.SQL())))
	}
	if ids.DedupeKey != "" {
		queries = append(queries, byDedupeKeySQL+where.Param(ids.DedupeKey))
	}
	if hasIncoming {
		queries = append(queries, amongIncomingSQL)
	}
	where.AddIf(ids.Either, "%s IN (dedupe_key, correlation_id)", ids.DedupeKey)
	where.AddIf(!ids.Either && ids.DedupeKey != "", "dedupe_key = %s", ids.DedupeKey)
	where.AddIf(!ids.Either && ids.CorrelationID != "", "correlation_id = %s", ids.CorrelationID)
	older := fmt.Sprintf("(SELECT id FROM %sevent ORDER BY id DESC LIMIT 1 OFFSET %d)", prefix, port.SearchedEvents)
	text := strings.NewReplacer("{}", prefix, "{matches}", where.SQL(), "{older}", older).Replace(
		fmt.Sprint(strings.Join(queries, "\n UNION "), "\n ORDER BY 1, 2 DESC LIMIT ", port.SearchedEvents+2))

	var kind string
	var id int64
	found := map[string][]int64{}
	each := func(r scan.Row) error {
		err := r.Scan(&kind, &id)
		found[kind] = append(found[kind], id)
		return err
	}
	err := db.Read(ctx, sqldb.Statement{Text: text, Args: where.Args, Reset: func() { clear(found) }, Each: each})
	if err != nil {
		return port.Matches{}, fmt.Errorf("search for %s: %w", ids, err)
	}
	return port.Matches{Events: found["event"], Incoming: found["incoming"], Partial: found["partial"] != nil}, nil
}
