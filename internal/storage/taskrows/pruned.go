package taskrows

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// An archived copy has its task's payload, so it must be deleted with its event. A prune cannot do that, because it
// can run in a process without Redis. An Outbox cannot conclude it from a missing row, because the database may have
// been restored from a backup, or the copy may belong to another store. So the prune writes table pruned_task, and
// the Outbox deletes only the copies that this table names.

// Pruned is a task of a deleted event.
type Pruned struct {
	Queue, ID string
	Event     string // the UID
}

// prunedKept is how long a row waits for an Outbox. Asynq trims its archive after the same time.
const prunedKept = 90 * 24 * time.Hour

// RecordPruned records the tasks among the events that tx is about to delete, and deletes some expired rows. It leaves
// out most tasks that have succeeded: see mayBeArchived.
func RecordPruned(ctx context.Context, db sqldb.Tables, tx sqldb.Writer, events []int64) error {
	sql := feature.SQL(db)
	var tasks []Pruned
	statements := []sqldb.Statement{sqldb.Exec(sql.expirePruned, named.Args{"kept": prunedKept.Microseconds()})}
	if len(events) > 0 {
		args := named.Args{"events": events, "prefix": stored.AsynqOutbox("")}
		statements = append(statements, sqldb.Query(&tasks, scanPrunedEvent, sql.prunedEvents, args))
	}
	err := tx.Write(ctx, statements...)
	tasks = slices.DeleteFunc(tasks, func(task Pruned) bool { return task.ID == "" }) // the event is damaged
	if err == nil && len(tasks) > 0 {
		err = tx.Write(ctx, forEach(tasks, sql.recordPruned)...)
	}
	if err != nil {
		return fmt.Errorf("record the pruned Asynq tasks: %w", err)
	}
	return nil
}

// mayBeArchived is the condition for a row in the history of a task that can have an archived copy. An operator can
// have archived a task before it was cancelled. Asynq archives even a successful last attempt if its server is killed.
const mayBeArchived = `(outcome IN ('failed', 'cancelled') OR attempts >= max_attempts)`

// scanPrunedEvent finds the id in Go, because PostgreSQL cannot parse all JSON that it stores.
func scanPrunedEvent(r scan.Row, task *Pruned) error {
	var name string
	var headers []byte
	var options struct{ ID string }
	err := r.Scan(&name, &task.Event, &headers)
	_ = json.Unmarshal([]byte(scan.Headers(headers)[stored.AsynqHeader]), &options) // a damaged event must stop no prune
	task.Queue, task.ID = stored.AsynqQueue(name), options.ID
	return err
}

// ReadPruned returns up to limit tasks of the queues. It finds none if db is nil.
func ReadPruned(ctx context.Context, db sqldb.Tables, queues []string, limit int) ([]Pruned, error) {
	read := func(r scan.Row, task *Pruned) error {
		var id []byte
		err := r.Scan(&task.Queue, &task.Event, &id)
		task.ID = string(id)
		return err
	}
	args := named.Args{"queues": queues, "limit": limit}
	return sqldb.Find(ctx, db, "read the pruned Asynq tasks", read, feature.SQL(db).readPruned, args)
}

// ForgetPruned deletes the rows of tasks that no longer have an archived copy.
func ForgetPruned(ctx context.Context, db sqldb.Tables, tasks []Pruned) error {
	if err := db.Write(ctx, forEach(tasks, feature.SQL(db).forgetPruned)...); err != nil {
		return fmt.Errorf("delete the rows of %d pruned Asynq tasks: %w", len(tasks), err)
	}
	return nil
}

func forEach(tasks []Pruned, text string) (statements []sqldb.Statement) {
	for _, task := range tasks {
		args := named.Args{"queue": task.Queue, "event": task.Event, "id": []byte(task.ID)}
		statements = append(statements, sqldb.Exec(text, args))
	}
	return statements
}
