package taskrows

import (
	"context"
	"slices"

	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/named"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
	"github.com/waybill-go/waybill/internal/stored"
)

// TypeCount is how many tasks of one type a receiver has in each state, with the meanings of ops.Receiver.
type TypeCount struct {
	Receiver, Type                                string
	Waiting, Scheduled, Running, Retrying, Failed int64
}

// CountTypes counts the owed and failed tasks of receivers, sorted by type. The target of a task is its type, unless it
// has a key. So for the receivers that are also in keyed, it reads the event of each task. For those that are also in
// estimated, it reads only the pending tasks that the probes hit. It finds none if db is nil.
func CountTypes(
	ctx context.Context, db sqldb.Tables, receivers, keyed, estimated []string, probes stored.Probes,
) ([]TypeCount, error) {
	if db == nil {
		return nil, nil
	}
	read := func(r scan.Row, c *TypeCount) error {
		return r.Scan(&c.Receiver, &c.Type, &c.Waiting, &c.Scheduled, &c.Running, &c.Retrying, &c.Failed)
	}
	counted := slices.DeleteFunc(slices.Clone(receivers), func(key string) bool { return slices.Contains(estimated, key) })
	args := named.Args{
		"receivers": receivers, "keyed": keyed, "counted": counted, "estimated": estimated,
		"ids": probes.IDs, "from": probes.From, "step": probes.Step,
	}
	return sqldb.Find(ctx, db.Searching(), "count tasks by type", read, sqlOf(db).types, args)
}

// countByType reads a table tasks with the columns receiver, type, status, has_error, later and weight.
const countByType = `
SELECT receiver, type,
       CAST(sum(CASE WHEN status = 'queued' OR status = 'pending' AND NOT has_error AND NOT later
                     THEN weight ELSE 0 END) AS bigint),
       CAST(sum(CASE WHEN status = 'pending' AND NOT has_error AND later THEN weight ELSE 0 END) AS bigint),
       CAST(sum(CASE WHEN status = 'running' THEN weight ELSE 0 END) AS bigint),
       CAST(sum(CASE WHEN status = 'pending' AND has_error THEN weight ELSE 0 END) AS bigint),
       CAST(sum(CASE WHEN status = 'failed' THEN weight ELSE 0 END) AS bigint)
  FROM tasks GROUP BY receiver, type ORDER BY receiver, type`
