//go:build system || soak

package asynq_test

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hibiken/asynq"
	_ "github.com/lib/pq"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

// A program on lib/pq starts everything, and then runs its own migrations.
func TestOutboxStartsBeforeMigration(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	url, redis := services.Postgres(t), asynq.RedisClientOpt{Addr: startMiniredis(t).Addr()}
	db, err := sql.Open("postgres", url)
	check(err)
	defer db.Close()
	st, err := postgres.NewFromURL(url, waybill.NewRegistry("shop"), postgres.Options{Timeout: 2 * time.Minute})
	check(err)
	defer st.Close()
	logger, log := logtest.New()
	config := asynq.Config{Queues: map[string]int{"early": 1}, TaskCheckInterval: 50 * time.Millisecond, LogLevel: asynq.FatalLevel}
	outbox, err := waybillasynq.NewOutbox(st, redis, config, waybillasynq.OutboxOptions{Logger: logger})
	check(err)
	var runs atomic.Int64
	server := asynq.NewServer(redis, config)
	check(server.Start(outbox.Handler(asynq.HandlerFunc(func(context.Context, *asynq.Task) error { runs.Add(1); return nil }))))
	defer server.Shutdown()
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- outbox.Run(ctx) }()
	defer func() { stop(); check(<-stopped) }()
	enqueue := func() error {
		tx, err := db.BeginTx(ctx, nil)
		check(err)
		_, err = outbox.Enqueue(ctx, waybill.FromSQL(tx), asynq.NewTask("mail", nil), asynq.Queue("early"))
		return errors.Join(err, tx.Commit())
	}

	if err := enqueue(); err == nil || !strings.Contains(err.Error(), "has no tables") {
		t.Errorf("enqueue without tables: %v", err)
	}
	poll.Until(t, "the log names the missing tables", func() bool { return len(log.Lines("has no tables")) > 0 })
	script, err := postgres.Schema()
	check(err)
	_, err = db.ExecContext(ctx, script)
	check(err)
	check(enqueue())
	poll.Until(t, "the task runs", func() bool { return runs.Load() == 1 })
}
