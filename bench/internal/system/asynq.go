package system

import (
	"context"
	"database/sql"
	"errors"

	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
)

// Asynq is plain Asynq. Its enqueue is not part of the transaction.
var Asynq = System{Name: "asynq", Open: func(_ context.Context, e *Env) (Instance, error) {
	app, err := newAsynqApp(e)
	if err != nil {
		return Instance{}, err
	}
	client := asynq.NewClient(app.redis)
	e.OnEnd(func(context.Context) error { return client.Close() })
	return Instance{
		Add: func(ctx context.Context, _ pgx.Tx, o Order) error {
			_, err := client.EnqueueContext(ctx, app.task(o))
			return err
		},
		Serve: app.server(app),
	}, nil
}}

// AsynqOutbox is the same application with Waybill's Outbox.
var AsynqOutbox = System{Name: "waybill-outbox", Open: func(ctx context.Context, e *Env) (Instance, error) {
	app, err := newAsynqApp(e)
	if err != nil {
		return Instance{}, err
	}
	st, err := e.OpenStore(ctx, waybill.NewRegistry())
	if err != nil {
		return Instance{}, err
	}
	outbox, err := waybillasynq.NewOutbox(st, app.redis, app.config, waybillasynq.OutboxOptions{Logger: log})
	if err != nil {
		return Instance{}, err
	}
	return Instance{
		Add: func(ctx context.Context, tx pgx.Tx, o Order) error {
			_, err := outbox.Enqueue(ctx, tx, app.task(o))
			return err
		},
		AddSQL: func(ctx context.Context, tx *sql.Tx, o Order) error {
			_, err := outbox.Enqueue(ctx, waybill.FromSQL(tx), app.task(o))
			return err
		},
		Serve: Together(outbox.Run, app.server(outbox.Handler(app))),
	}, nil
}}

type asynqApp struct {
	env    *Env
	redis  asynq.RedisConnOpt
	config asynq.Config
}

func newAsynqApp(e *Env) (*asynqApp, error) {
	redis, err := asynq.ParseRedisURI(e.Redis)
	if err != nil {
		return nil, errors.New("the URL of Redis is not valid")
	}
	e.DeleteAtEnd(e.Redis, e.Name)
	return &asynqApp{e, redis, asynq.Config{Concurrency: e.Slots, Queues: map[string]int{e.Name: 1}, LogLevel: asynq.FatalLevel}}, nil
}

func (a *asynqApp) task(o Order) *asynq.Task {
	return asynq.NewTask(o.Kind(), o.JSON(), asynq.Queue(a.env.Name))
}

func (a *asynqApp) ProcessTask(context.Context, *asynq.Task) error {
	a.env.Job()
	return nil
}

func (a *asynqApp) server(handler asynq.Handler) func(context.Context) error {
	return func(ctx context.Context) error {
		server := asynq.NewServer(a.redis, a.config)
		if err := server.Start(handler); err != nil {
			return err
		}
		<-ctx.Done()
		server.Shutdown()
		return nil
	}
}
