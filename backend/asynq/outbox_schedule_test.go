package asynq_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	hibiken "github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/schema"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

func TestRunEnqueuesPeriodicTasks(t *testing.T) {
	t.Parallel()
	b := setupOutbox(t)
	var runs atomic.Int64
	b.mux.HandleFunc("report", func(context.Context, *hibiken.Task) error { runs.Add(1); return nil })
	b.start()
	task, queue := hibiken.NewTask("report", nil), hibiken.Queue(b.queue)
	b.must(b.outbox.Every("report", "@every 1s", task, queue))
	for want, err := range map[string]error{
		`schedule "report": the name is used twice`:   b.outbox.Every("report", "@daily", task, queue),
		`schedule "a": "0 6": write 5 fields`:         b.outbox.Every("a", "0 6", task, queue),
		`schedule "a": asynq: queue "default" is not`: b.outbox.Every("a", "@daily", task),
		`schedule "a": task cannot be nil`:            b.outbox.Every("a", "@daily", nil),
	} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	b.must(b.store.Info().Registry.Err())
	poll.Until(t, "the task runs", func() bool { return runs.Load() > 0 })
}

func TestPeriodicTasksNeedNewTables(t *testing.T) {
	t.Parallel()
	b := setupOutbox(t)
	pool, err := pgxpool.New(t.Context(), services.Postgres(t))
	b.must(err)
	defer pool.Close()
	_, err = pool.Exec(t.Context(), schema.Postgres("waybill").StepsWithSchema(0)[0].SQL)
	b.must(err)
	st, err := postgres.Open(t.Context(), pool, waybill.NewRegistry())
	b.must(err)
	outbox := b.outboxOn(st, b.config)
	b.must(outbox.Every("report", "@daily", hibiken.NewTask("report", nil), hibiken.Queue(b.queue)))
	if err := outbox.Run(t.Context()); !errors.Is(err, flow.ErrOldTables) {
		t.Errorf("Run returned %v", err)
	}
}
