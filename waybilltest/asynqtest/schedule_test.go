//go:build system || soak

package asynqtest_test

import (
	"context"
	"testing"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill/waybilltest"
	"github.com/waybill-go/waybill/waybilltest/asynqtest"
)

func TestPeriodicTasks(t *testing.T) {
	onAllStores(t, func(b *testBundle) {
		runs := map[string]int{}
		b.mux.HandleFunc("report", func(_ context.Context, task *asynq.Task) error {
			runs[string(task.Payload())]++
			return nil
		})
		for name, option := range map[string]asynq.Option{"plain": asynq.Queue("Mail:out"), "unique": asynq.Unique(24 * time.Hour)} {
			if err := b.outbox.Every(name, "@hourly", asynq.NewTask("report", []byte(name)), option); err != nil {
				b.Fatal(err)
			}
		}
		waybilltest.Advance(b, b.store, time.Hour)
		waybilltest.Advance(b, b.store, time.Hour) // the unique task is still owed
		waybilltest.Deliver(b, b.store)
		waybilltest.Advance(b, b.store, 0)
		if tasks := asynqtest.Tasks(b, b.store); len(tasks) != 3 || runs["plain"] != 2 || runs["unique"] != 1 {
			b.Errorf("%d tasks ran %v", len(tasks), runs)
		}
	})
}
