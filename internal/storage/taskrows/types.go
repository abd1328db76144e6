package taskrows

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// TypeCount is how many tasks of one type a receiver has in each state, with the meanings of ops.Receiver.
type TypeCount struct {
	Receiver, Type                                string
	Waiting, Scheduled, Running, Retrying, Failed int64
}

// CountTypes counts the owed and failed tasks of receivers, sorted by type. The target of a task is its type, unless it
// has a key. So for the receivers that are also in keyed, it reads the event of each task. It finds none if db is nil.
//
// It reads all their tasks, because no index has the types, and a sample would miss a rare one.
func CountTypes(ctx context.Context, db sqldb.Tables, receivers, keyed []string) ([]TypeCount, error) {
	read := func(r scan.Row, c *TypeCount) error {
		return r.Scan(&c.Receiver, &c.Type, &c.Waiting, &c.Scheduled, &c.Running, &c.Retrying, &c.Failed)
	}
	args := named.Args{"receivers": receivers, "keyed": keyed}
	return sqldb.Find(ctx, db.Searching(), "count tasks by type", read, feature.SQL(db).types, args)
}

// FailedExamples returns the receiver, the error and the event of some failed attempts, among the newest 100,000 that
// Store.Errors reads too. It finds none if db is nil.
//
// Reading the event of every attempt would be slow during an outage. But the target of a task is its type, so one example for
// each error and target finds all types. For tasks with keys and for messages, the event's id spreads a few more examples.
func FailedExamples[T any](
	ctx context.Context, db sqldb.Tables, read func(scan.Row, *T) error, receivers []string, since time.Time,
) ([]T, error) {
	if len(receivers) == 0 {
		return nil, nil
	}
	query, args := feature.SQL(db).failedExamples(sqldb.HasFailed), named.Args{"receivers": receivers, "since": since}
	return sqldb.Find(ctx, db.Searching(), "find the tasks that have failed", read, query, args)
}

// examplesByError ends the query of FailedExamples.
const examplesByError = `, receiver, target, event_id % 7 ORDER BY count(*) DESC, 1, 2 LIMIT 7000`

// countByType reads a table tasks with the columns receiver, type, status, has_error and later.
const countByType = `
SELECT receiver, type,
       count(CASE WHEN status = 'queued' OR (status = 'pending' AND NOT has_error AND NOT later) THEN 1 END),
       count(CASE WHEN status = 'pending' AND NOT has_error AND later THEN 1 END),
       count(CASE WHEN status = 'running' THEN 1 END),
       count(CASE WHEN status = 'pending' AND has_error THEN 1 END),
       count(CASE WHEN status = 'failed' THEN 1 END)
  FROM tasks GROUP BY receiver, type ORDER BY receiver, type`
