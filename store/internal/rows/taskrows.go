package rows

import (
	"context"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/named"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
	"github.com/waybill-go/waybill/internal/taskrows"
)

// FindTask is taskrows.Store.Find. Its statement returns the ids of the @limit newest events with a dedupe key
// from @first to @last and with the name @event, unless that is empty. It also returns the event that is owed
// with @unique_key.
func FindTask(ctx context.Context, db sqldb.DB, text string, search taskrows.Search) ([]int64, error) {
	first, last := search.Labels()
	return sqldb.Find(ctx, db, "look up a task", scan.One[int64], text, named.Args{
		"first":      first,
		"last":       last,
		"event":      search.Event,
		"limit":      taskrows.Newest,
		"unique_key": search.UniqueKey,
	})
}

// ListTasks is taskrows.Store.List. Its statement returns the id and the time of the first @limit rows of
// @receiver. A limit of -1 is no limit.
func ListTasks(ctx context.Context, db sqldb.DB, text, receiver string, limit int) ([]taskrows.Entry, error) {
	read := func(r scan.Row, e *taskrows.Entry) error { return r.Scan(&e.ID, scan.Time(&e.At)) }
	return sqldb.Find(ctx, db, "list tasks", read, text, named.Args{"receiver": receiver, "limit": max(limit, -1)})
}

// CountTasks is taskrows.Store.Count. Its statement has @receiver.
func CountTasks(ctx context.Context, db sqldb.DB, text, receiver string) (int, error) {
	return sqldb.FindOne(ctx, db, "count tasks", scan.One[int], text, named.Args{"receiver": receiver})
}

// IsCancelled is taskrows.Store.Cancelled for a role that may read the history.
func IsCancelled(ctx context.Context, deliveries waybill.Rows, id int64) (bool, error) {
	found, err := deliveries.Lookup(ctx, []int64{id})
	return len(found) == 1 && found[0].Status == waybill.Cancelled, err
}

// TaskTypes is port.Driver.TaskTypes. Its statement has @receivers and @keyed, and ends with CountByTypeSQL.
func TaskTypes(ctx context.Context, db sqldb.DB, text string, receivers, keyed any) ([]taskrows.TypeCount, error) {
	read := func(r scan.Row, c *taskrows.TypeCount) error {
		return r.Scan(&c.Receiver, &c.Type, &c.Waiting, &c.Scheduled, &c.Running, &c.Retrying, &c.Failed)
	}
	return sqldb.Find(ctx, db, "count tasks by type", read, text, named.Args{"receivers": receivers, "keyed": keyed})
}

// CountByTypeSQL reads a table tasks with the columns receiver, type, status, has_error and later.
const CountByTypeSQL = `
SELECT receiver, type,
       count(*) FILTER (WHERE status = 'queued' OR status = 'pending' AND NOT has_error AND NOT later),
       count(*) FILTER (WHERE status = 'pending' AND NOT has_error AND later),
       count(*) FILTER (WHERE status = 'running'),
       count(*) FILTER (WHERE status = 'pending' AND has_error),
       count(*) FILTER (WHERE status = 'failed')
  FROM tasks GROUP BY receiver, type ORDER BY receiver, type`
