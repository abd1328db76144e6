//go:build system || soak

package manual_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
	"github.com/waybill-go/waybill/waybilltest/asynqtest"
)

func runServers(
	ctx context.Context, st store.Store, redis asynq.RedisConnOpt, mux asynq.Handler, mail, video asynq.Config,
) error {
	queues := map[string]int{"mail": 1, "video": 1, "billing": 1} // another program of this service serves billing
	outbox, err := waybillasynq.NewOutbox(st, redis, asynq.Config{Queues: queues})
	if err != nil {
		return err
	}
	for _, config := range []asynq.Config{mail, video} {
		handler, err := outbox.HandlerFor(config, mux)
		if err != nil {
			return err
		}
		server := outbox.NewServer(redis, config)
		if err := server.Start(handler); err != nil {
			return err
		}
		defer server.Shutdown()
	}
	return outbox.Run(ctx)
}

// A deploy stops the program while each server runs a task. When runServers returns, both successes must be recorded.
func TestSeveralServersShutDown(t *testing.T) {
	t.Parallel()
	bubble.WallClock(t)
	checkExample(t, "asynq_system_test.go", "asynq-details.md", "## Several servers in one process")
	st := stores.Postgres(t).Open(waybill.NewRegistry("shop"))
	redis, err := asynq.ParseRedisURI(services.OwnRedis(t).URL)
	noError(t, err)
	client, err := waybillasynq.NewOutbox(st, redis, asynq.Config{Queues: map[string]int{"mail": 1, "video": 1}})
	noError(t, err)
	defer client.Close()
	var configs []asynq.Config
	for _, queue := range []string{"mail", "video"} {
		_, err := client.TxOptional().EnqueueContext(t.Context(), asynq.NewTask("work", nil), asynq.Queue(queue))
		noError(t, err)
		configs = append(configs, asynq.Config{Queues: map[string]int{queue: 1}, LogLevel: asynq.FatalLevel, ShutdownTimeout: time.Minute})
	}

	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	started := make(chan struct{}, 10)
	mux := asynq.HandlerFunc(func(context.Context, *asynq.Task) error {
		if started <- struct{}{}; len(started) == 2 {
			stop()
		}
		<-ctx.Done()
		return nil
	})
	noError(t, runServers(ctx, st, redis, mux, configs[0], configs[1]))
	<-ctx.Done()
	succeeded, err := st.Deliveries(t.Context(), store.Filter{Status: waybill.Succeeded})
	noError(t, err)
	if len(succeeded) != 2 || len(started) != 2 {
		t.Errorf("%d tasks have run and %d are recorded, want 2 of each", len(started), len(succeeded))
	}
}

func TestOnlyTheLastCommittedReminderRuns(t *testing.T) {
	t.Parallel()
	checkExample(t, "asynq_system_test.go", "asynq-outbox.md", "### Delete a task in a transaction")
	ctx, redis := t.Context(), asynqtest.Redis(t)
	st, outer := waybilltest.Postgres(t, stores.Postgres(t).Pool, waybill.NewRegistry("shop"))
	outbox, err := waybillasynq.NewOutbox(st, redis, asynq.Config{})
	noError(t, err)
	inspector, err := waybillasynq.NewInspector(st, redis)
	noError(t, err)
	defer inspector.Close()
	var ran []string
	asynqtest.Serve(t, outbox, asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
		ran = append(ran, task.Type())
		return nil
	}))
	moveReminder := func(ctx context.Context, task *asynq.Task, id string, at time.Time) error {
		err := inspector.DeleteTaskTx(ctx, waybill.TxFrom(ctx), "default", id)
		if err != nil && !errors.Is(err, asynq.ErrTaskNotFound) && !errors.Is(err, asynq.ErrQueueNotFound) {
			return err
		}
		_, err = outbox.EnqueueContext(ctx, task, asynq.TaskID(id), asynq.ProcessAt(at))
		return err
	}
	move := func(name string, end func(pgx.Tx, context.Context) error) {
		tx, err := outer.Begin(ctx)
		noError(t, err)
		noError(t, moveReminder(waybill.WithTx(ctx, tx), asynq.NewTask(name, nil), "reminder-7", time.Now().Add(time.Hour)))
		noError(t, end(tx, ctx))
	}

	move("first", pgx.Tx.Commit)
	move("moved", pgx.Tx.Commit)
	move("rolled back", pgx.Tx.Rollback)
	waybilltest.Advance(t, st, 2*time.Hour)
	waybilltest.Deliver(t, st)
	move("after it has run", pgx.Tx.Commit)
	waybilltest.Deliver(t, st)
	if want := []string{"moved", "after it has run"}; !slices.Equal(ran, want) {
		t.Errorf("ran %q, want %q", ran, want)
	}
}
