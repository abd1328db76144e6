package main

import (
	"os"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/store"
)

func init() { additions = append(additions, fillPrunedTask) }

// fillPrunedTask cancels and prunes a task while no Outbox runs.
func fillPrunedTask(open opener) {
	st := open(waybill.NewRegistry())
	redis := must(hibiken.ParseRedisURI(os.Getenv("WAYBILL_TEST_REDIS")))
	tasks := must(asynq.NewOutbox(st, redis, hibiken.Config{}))
	must(tasks.EnqueueNow(ctx, hibiken.NewTask("mail:send", nil), hibiken.TaskID("task-ü")))
	filter := store.Filter{Receiver: "waybill.asynq.default"}
	event := must(st.Deliveries(ctx, filter))[0].EventID
	if _, _, err := st.Cancel(ctx, filter); err != nil {
		panic(err)
	}
	time.Sleep(10 * time.Millisecond)
	must(st.Prune(ctx, store.PruneRequest{Keep: time.Millisecond, After: event - 1}))
}
