//go:build system || soak

package queues_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	hibiken "github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

func TestProgramsWaitForTheirGrants(t *testing.T) {
	t.Parallel()
	redis, err := hibiken.ParseRedisURI(services.Redis(t))
	if err != nil {
		t.Fatal(err)
	}
	broker, queue := services.RabbitMQ(t), services.Unique(t)
	for name, run := range map[string]func(context.Context, store.Store, *slog.Logger) error{
		"bridge": func(ctx context.Context, st store.Store, log *slog.Logger) error {
			st.Info().Registry.Add(waybill.Receiver{Key: "a", Event: "e", Run: func(context.Context, *waybill.Delivery) error { return nil }})
			return bridge.Run(ctx, st, local.New(), bridge.Options{Logger: log})
		},
		"RabbitMQ Outbox": func(ctx context.Context, st store.Store, log *slog.Logger) error {
			outbox, err := amqp.NewOutbox(st, broker, amqp.OutboxOptions{Logger: log})
			if err != nil {
				return err
			}
			return outbox.Run(ctx)
		},
		"Asynq Outbox": func(ctx context.Context, st store.Store, log *slog.Logger) error {
			outbox, err := asynq.NewOutbox(st, redis, hibiken.Config{Queues: map[string]int{queue: 1}}, asynq.OutboxOptions{Logger: log})
			if err != nil {
				return err
			}
			outbox.Handler(hibiken.NewServeMux())
			return outbox.Run(ctx)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			owner := services.Postgres(t)
			role, url := services.PostgresRole(t, owner)
			tables, schemaErr := postgres.Schema()
			pool, err := pgxpool.New(t.Context(), url)
			if err := errors.Join(schemaErr, err); err != nil {
				t.Fatal(err)
			}
			defer pool.Close()
			services.PostgresExec(t, owner, tables+"GRANT USAGE ON SCHEMA waybill TO "+role+
				"; GRANT ALL ON ALL TABLES IN SCHEMA waybill TO "+role+"; REVOKE DELETE ON waybill.delivery FROM "+role)
			opened, err := postgres.New(pool, waybill.NewRegistry("shop"))
			if err != nil {
				t.Fatal(err)
			}
			st, grant := struct{ store.Store }{opened}, "GRANT DELETE ON waybill.delivery TO "+role
			if err := bridge.Check(t.Context(), st, local.New()); err == nil || !strings.Contains(err.Error(), grant) {
				t.Errorf("check: %v", err)
			}
			logger, log := logtest.New()
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			ended := make(chan error, 1)
			go func() { ended <- run(ctx, st, logger) }()
			started := func() bool {
				processes, _ := st.Processes(ctx)
				return len(processes) > 0
			}
			poll.Until(t, "the log names the grant", func() bool { return len(log.Lines("level=ERROR", grant)) > 0 })
			if started() {
				t.Error("it started without the grant")
			}
			services.PostgresExec(t, owner, grant)
			poll.Until(t, "it starts", started)
			stop()
			if err := <-ended; err != nil {
				t.Error(err)
			}
		})
	}
}
