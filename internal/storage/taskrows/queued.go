package taskrows

import (
	"context"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Queued is a task that a relay has claimed. Its event has at least ID, UID, Payload and Headers.
type Queued struct {
	Attempts int
	Event    *waybill.Event
}

// maxQueuedSize limits the payloads of one answer, in bytes, because they are all in memory.
const maxQueuedSize = 4 << 20

// ReadQueued reads the tasks of claimed rows with one statement, by delivery id. It returns none if their payloads are
// too large for one answer. It only saves round trips, so it also returns none without a server, and if db is nil.
func ReadQueued(ctx context.Context, db sqldb.Tables, ids []int64) (map[int64]Queued, error) {
	return feature.SQL(db).queued(ctx, db, ids)
}

type queuedReader func(ctx context.Context, db sqldb.Tables, ids []int64) (map[int64]Queued, error)

func noneQueued(context.Context, sqldb.Tables, []int64) (map[int64]Queued, error) { return nil, nil }

// queuedSQL is a text with the parameters @ids and @max_bytes.
type queuedSQL string

func (text queuedSQL) read(ctx context.Context, db sqldb.Tables, ids []int64) (map[int64]Queued, error) {
	type queuedRow struct {
		id int64
		Queued
	}
	read := func(r scan.Row, row *queuedRow) error {
		var headers []byte
		e := &waybill.Event{}
		err := r.Scan(&row.id, &row.Attempts, &e.ID, &e.UID, (*[]byte)(&e.Payload), &headers, scan.Time(&e.RecordedAt))
		e.Headers = scan.Headers(headers)
		row.Event = e
		return err
	}
	args := named.Args{"ids": ids, "max_bytes": int64(maxQueuedSize)}
	found, err := sqldb.Find(ctx, db.Planned(), "read queued tasks", read, string(text), args)
	tasks := make(map[int64]Queued, len(found))
	for _, row := range found {
		tasks[row.id] = row.Queued
	}
	return tasks, err
}
