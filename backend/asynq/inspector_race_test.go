package asynq_test

import (
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
)

// The id has a task at all times, so each delete finds one.
func TestTransactionsRescheduleOneTask(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		task := hibiken.NewTask("a", nil, hibiken.Queue(b.queue), hibiken.TaskID("reminder"), hibiken.ProcessIn(time.Hour))
		b.enqueue(task)
		var all errgroup.Group
		all.SetLimit(4)
		for range 60 {
			all.Go(func() error {
				tx, err := b.db.BeginTx(b.Context(), nil)
				if err != nil {
					return err
				}
				defer tx.Rollback()
				if err := b.inspector.DeleteTaskTx(b.Context(), waybill.FromSQL(tx), b.queue, "reminder"); err != nil {
					return err
				}
				if _, err := b.outbox.Enqueue(b.Context(), waybill.FromSQL(tx), task); err != nil {
					return err
				}
				return tx.Commit()
			})
		}
		b.ok(all.Wait())
		b.wantState("reminder", "scheduled")
	})
}
