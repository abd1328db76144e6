package system

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

// These are Fire and bridge.Run in one process. Local has its queue in memory, and RiverLane in the store's database.
var (
	Local      = bridged("waybill-local", inMemory)
	AsynqLane  = bridged("waybill-asynq", onAsynq)
	RiverLane  = bridged("waybill-river", onRiver)
	RabbitLane = bridged("waybill-rabbitmq", onRabbitMQ)
)

// PlainSQL writes the two rows of Fire with the simplest statement. It runs no jobs.
var PlainSQL = System{Name: "plain-sql", Open: func(ctx context.Context, e *Env) (Instance, error) {
	_, err := e.OpenStore(ctx, waybill.NewRegistry("shop"))
	insert := fmt.Sprintf(`
		WITH e AS (INSERT INTO %[1]s.event (name, version, payload) VALUES ('order', 1, $1) RETURNING id)
		INSERT INTO %[1]s.delivery (event_id, receiver, target_digest, max_attempts, available_at, due_at)
		SELECT id, 'job', '', 20, now(), now() FROM e RETURNING event_id`, e.Name)
	return Instance{Add: func(ctx context.Context, tx pgx.Tx, o Order) error {
		_, err := tx.Exec(ctx, insert, o)
		return err
	}}, err
}}

func bridged(name string, on queueURL) System {
	return System{Name: name, Open: func(ctx context.Context, e *Env) (Instance, error) {
		st, err := e.OpenStore(ctx, e.registry(true))
		if err != nil {
			return Instance{}, err
		}
		url, err := on(ctx, e, st)
		return e.firing(st, func(ctx context.Context) error {
			return withQueue(ctx, url, func(queue backend.TaskBackend) error {
				return bridge.Run(ctx, st, queue, bridge.Options{Slots: e.Slots, Logger: log})
			})
		}), err
	}}
}

// queueURL prepares the queues of a store's lanes, and has them deleted after the run.
type queueURL func(context.Context, *Env, store.Store) (string, error)

func inMemory(context.Context, *Env, store.Store) (string, error) { return "local:", nil }

func onAsynq(_ context.Context, e *Env, st store.Store) (string, error) {
	e.deleteLanesAtEnd(e.Redis, st)
	return e.Redis, nil
}

func onRabbitMQ(_ context.Context, e *Env, st store.Store) (string, error) {
	e.deleteLanesAtEnd(e.AMQP, st)
	return e.AMQP, nil
}

func onRiver(ctx context.Context, e *Env, _ store.Store) (url string, err error) {
	url = "river+" + e.Pool.Config().ConnString()
	if !e.Migrated {
		_, err = wire.MigrateQueue(ctx, wire.QueueOptions{URL: url, Logger: log})
	}
	return url, err
}

func (e *Env) deleteLanesAtEnd(server string, st store.Store) {
	for lane := range st.Info().Registry.Lanes() {
		e.DeleteAtEnd(server, st.Info().Queue(lane))
	}
}

func withQueue(ctx context.Context, url string, use func(backend.TaskBackend) error) error {
	queue, closeQueue, err := wire.OpenQueue(ctx, wire.QueueOptions{URL: url, Logger: log})
	if err != nil {
		return err
	}
	defer closeQueue()
	return use(queue)
}

// OpenStore creates Waybill's tables.
func (e *Env) OpenStore(ctx context.Context, reg *waybill.Registry) (store.Store, error) {
	open := e.openPostgres
	if e.DSN != "" {
		open = e.openMySQL
	}
	st, err := open(ctx, reg)
	if err != nil || e.Claimed == nil {
		return st, err
	}
	return &countingStore{st, e.Claimed}, nil
}

// countingStore must be used as a pointer, because a relay and a worker only share their heartbeat if their stores are equal.
type countingStore struct {
	store.Store
	claimed func()
}

func (s *countingStore) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	s.claimed()
	return s.Store.Claim(ctx, request)
}

func (e *Env) openPostgres(ctx context.Context, reg *waybill.Registry) (store.Store, error) {
	options := postgres.Options{Namespace: e.Name, Logger: log}
	if !e.Migrated {
		if _, err := postgres.Migrate(ctx, e.Pool, options); err != nil {
			return nil, err
		}
	}
	return postgres.Open(ctx, e.Pool, reg, options)
}
