package asynq_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/store/sqlite"
)

// Two reminders wait in the database, where Asynq's own Inspector cannot see them. When an order is paid, its
// reminder is deleted in the transaction of the payment.
func ExampleInspector() {
	ctx := context.Background()
	server, err := miniredis.Run() // stands in for your Redis
	if err != nil {
		log.Fatal(err)
	}
	defer server.Close()
	redis := asynq.RedisClientOpt{Addr: server.Addr()}
	store, err := sqlite.Open(ctx, ":memory:", waybill.NewRegistry("shop"))
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	outbox, err := waybillasynq.NewOutbox(store, redis, asynq.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer outbox.Close()
	for _, id := range []string{"remind-7", "remind-8"} {
		task := asynq.NewTask("mail:reminder", nil, asynq.TaskID(id), asynq.ProcessIn(24*time.Hour))
		if _, err := outbox.EnqueueNow(ctx, task); err != nil {
			log.Fatal(err)
		}
	}

	inspector, err := waybillasynq.NewInspector(store, redis) // instead of asynq.NewInspector(redis)
	if err != nil {
		log.Fatal(err)
	}
	defer inspector.Close()

	tx, err := store.DB().BeginTx(ctx, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer tx.Rollback()
	// … save the payment of order 7 …
	if err := inspector.DeleteTaskTx(ctx, waybill.FromSQL(tx), "default", "remind-7"); err != nil {
		log.Fatal(err)
	}
	if err := tx.Commit(); err != nil {
		log.Fatal(err)
	}

	tasks, err := inspector.ListScheduledTasks("default")
	if err != nil {
		log.Fatal(err)
	}
	for _, task := range tasks {
		fmt.Println(task.ID, task.Type, task.State)
	}
	// Output: remind-8 mail:reminder scheduled
}
