package taskrows

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// maxIDs limits the size of a statement.
const maxIDs = 20_000

// Succeeded returns the event's UID for each of a receiver's deliveries that is Completed.
func Succeeded(ctx context.Context, db sqldb.Tables, receiver string, ids []int64) (map[int64]string, error) {
	type success struct {
		id    int64
		event string
	}
	read := func(r scan.Row, s *success) error { return r.Scan(&s.id, &s.event) }
	events := make(map[int64]string, len(ids))
	for batch := range slices.Chunk(ids, maxIDs) {
		args := named.Args{"receiver": receiver, "ids": batch}
		found, err := sqldb.Find(ctx, db.Searching(), "read completed tasks", read, feature.SQL(db).succeeded, args)
		if err != nil {
			return nil, err
		}
		for _, s := range found {
			events[s.id] = s.event
		}
	}
	return events, nil
}

// Run is an attempt that has ended.
type Run struct {
	Delivery int64
	Outcome  waybill.Status
	Error    string
	EndedAt  time.Time
}

// runsByKind groups the successes and the failures of each delivery. What an operator has done is neither.
const runsByKind = `outcome <> 'cancelled' AND answer <> '` + stored.ArchivedAnswer + `'
       GROUP BY delivery_id, outcome = 'succeeded'`

// LastRuns returns the last success and the last failure of each delivery that has them.
func LastRuns(ctx context.Context, db sqldb.Tables, ids []int64) ([]Run, error) {
	read := func(r scan.Row, run *Run) error {
		return r.Scan(&run.Delivery, (*string)(&run.Outcome), &run.Error, scan.Time(&run.EndedAt))
	}
	return sqldb.Find(ctx, db.Searching(), "read the last runs of tasks", read, feature.SQL(db).lastRuns, named.Args{"ids": ids})
}
