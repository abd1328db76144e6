package system

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/store"
)

// Asynq is plain Asynq. Its enqueue is not part of the transaction.
var Asynq = System{Name: "asynq", OutsideTx: true, Open: func(_ context.Context, e *Env) (Instance, error) {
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
		AddSQL: func(ctx context.Context, _ *sql.Tx, o Order) error {
			_, err := client.EnqueueContext(ctx, app.task(o))
			return err
		},
		Serve: app.server(app),
	}, nil
}}

// AsynqOutbox is the same application with Waybill's Outbox.
var AsynqOutbox = System{Name: "waybill-outbox", Open: func(ctx context.Context, e *Env) (Instance, error) {
	return openAsynqOutbox(ctx, e, true)
}}

// PollingOutbox is AsynqOutbox in a program that has kept asynq.NewServer.
var PollingOutbox = System{Name: "waybill-outbox-polling", Open: func(ctx context.Context, e *Env) (Instance, error) {
	return openAsynqOutbox(ctx, e, false)
}}

// QuickAsynq is plain Asynq with a TaskCheckInterval of 10 ms, which is how a team gets a low latency without Waybill.
var QuickAsynq = System{Name: "asynq-10ms", Open: func(ctx context.Context, e *Env) (Instance, error) {
	e.TaskCheck = 10 * time.Millisecond
	return Asynq.Open(ctx, e)
}}

func openAsynqOutbox(ctx context.Context, e *Env, wakes bool) (Instance, error) {
	app, err := newAsynqApp(e)
	if err != nil {
		return Instance{}, err
	}
	st, err := e.OpenStore(ctx, waybill.NewRegistry("shop"))
	if err != nil {
		return Instance{}, err
	}
	outbox, err := app.newOutbox(st)
	if err != nil {
		return Instance{}, err
	}
	if wakes {
		app.newServer = outbox.NewServer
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
		Store: st,
	}, nil
}

// Composer returns the events that AsynqOutbox would write. Only one goroutine may use it.
type Composer struct {
	app    *asynqApp
	outbox *waybillasynq.Outbox
	store  *interceptingStore
}

// interceptingStore keeps the last event instead of writing it.
type interceptingStore struct {
	store.Store
	event any
}

func (s *interceptingStore) FireAll(_ context.Context, events ...any) ([]int64, error) {
	s.event = events[0]
	return []int64{1}, nil
}

// NewComposer returns a Composer for the queue of AsynqOutbox.
func (e *Env) NewComposer(ctx context.Context) (*Composer, error) {
	app, err := newAsynqApp(e)
	if err != nil {
		return nil, err
	}
	st, err := e.OpenStore(ctx, waybill.NewRegistry("shop"))
	if err != nil {
		return nil, err
	}
	c := &Composer{app: app, store: &interceptingStore{Store: st}}
	c.outbox, err = app.newOutbox(c.store)
	return c, err
}

// Compose really enqueues the task, because Outbox.Event need not give a task the same kind of id.
func (c *Composer) Compose(ctx context.Context, o Order) (event waybill.Event, dedupeKey string, err error) {
	if _, err := c.outbox.EnqueueNow(ctx, c.app.task(o)); err != nil {
		return event, "", err
	}
	envelope, _ := c.store.event.(waybill.Envelope)
	event, ok := envelope.Event.(waybill.Event)
	if !ok {
		return event, "", fmt.Errorf("the Outbox has fired a %T instead of an Envelope with an Event", c.store.event)
	}
	return event, envelope.DedupeKey, nil
}

type asynqApp struct {
	env       *Env
	redis     asynq.RedisConnOpt
	config    asynq.Config
	newServer func(asynq.RedisConnOpt, asynq.Config) *asynq.Server
}

func newAsynqApp(e *Env) (*asynqApp, error) {
	redis, err := asynq.ParseRedisURI(e.Redis)
	if err != nil {
		return nil, errors.New("the URL of Redis is not valid")
	}
	e.DeleteAtEnd(e.Redis, e.Name)
	return &asynqApp{e, redis, asynq.Config{
		Concurrency: e.Slots, Queues: map[string]int{e.Name: 1}, LogLevel: asynq.FatalLevel, TaskCheckInterval: e.TaskCheck,
	}, asynq.NewServer}, nil
}

func (a *asynqApp) newOutbox(st store.Store) (*waybillasynq.Outbox, error) {
	options := waybillasynq.OutboxOptions{Logger: log}
	if a.env.Keys > 0 {
		options.Flows = &waybillasynq.Flows{a.env.Name: {Ordered: true}} // the type of the tasks is their key
	}
	outbox, err := waybillasynq.NewOutbox(st, a.redis, a.config, options)
	if err == nil {
		a.env.OnEnd(func(context.Context) error { return outbox.Close() })
	}
	return outbox, err
}

func (a *asynqApp) task(o Order) *asynq.Task {
	return asynq.NewTask(o.Kind(), o.JSON(), asynq.Queue(a.env.Name))
}

func (a *asynqApp) ProcessTask(_ context.Context, task *asynq.Task) error {
	a.env.handle(task.Payload())
	return nil
}

func (a *asynqApp) server(handler asynq.Handler) func(context.Context) error {
	return func(ctx context.Context) error {
		server := a.newServer(a.redis, a.config)
		if err := server.Start(handler); err != nil {
			return err
		}
		<-ctx.Done()
		server.Shutdown()
		return nil
	}
}
