package rows

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/store"
)

// HeartbeatWith returns the HeartbeatSQL of MySQL and SQLite, which only differ in the statement that writes a row.
func HeartbeatWith(upsert string) HeartbeatSQL {
	return func(processes []store.Process, mayDelete bool) []sqldb.Statement {
		return processStatements(upsert, processes, mayDelete)
	}
}

// processStatements deletes old rows first, because that statement passes the rows of all processes. With a lock on
// its own row, it could deadlock with another heartbeat.
func processStatements(upsert string, processes []store.Process, mayDelete bool) (statements []sqldb.Statement) {
	stopped := outdateSQL
	if mayDelete {
		statements, stopped = []sqldb.Statement{sqldb.Exec(forgetProcessesSQL, named.Args{"kept": ProcessesKept.Microseconds()})}, stoppedSQL
	}
	byID := func(a, b store.Process) int { return cmp.Compare(a.ID, b.ID) }
	for _, p := range slices.SortedStableFunc(slices.Values(processes), byID) {
		if p.Stopped {
			statements = append(statements, sqldb.Exec(stopped, p.ID))
			continue
		}
		// These have only numbers and text.
		queue, _ := json.Marshal(p.Queue)
		lanes, _ := json.Marshal(append([]string{}, p.Lanes...))
		receivers, _ := json.Marshal(append([]string{}, p.Receivers...))
		statements = append(statements, sqldb.Exec(upsert, named.Args{
			"id": p.ID, "kind": p.Kind, "version": p.Version, "lanes": string(lanes), "receivers": string(receivers),
			"slots": p.Slots, "running": p.Running, "digest": p.Digest, "queue": string(queue),
		}))
	}
	return statements
}

const stoppedSQL = `DELETE FROM waybill_process WHERE id = $1`

const outdateSQL = `UPDATE waybill_process SET seen_at = 0 WHERE id = $1`

const forgetProcessesSQL = `DELETE FROM waybill_process WHERE seen_at <= @now - @kept`

const processesSQL = `
SELECT id, kind, version, started_at, seen_at, lanes, receivers, slots, running, digest, queue
  FROM waybill_process WHERE seen_at > @now - @kept ORDER BY id`

// Processes is store.Store.Processes for MySQL and SQLite.
func Processes(ctx context.Context, db sqldb.DB) ([]store.Process, error) {
	return sqldb.Find(ctx, db, "read the processes", ScanProcess, processesSQL, named.Args{"kept": ProcessesKept.Microseconds()})
}
