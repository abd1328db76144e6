package system

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

// Local is Fire and bridge.Run with the queue in memory.
var Local = System{Name: "waybill-local", Open: func(ctx context.Context, e *Env) (Instance, error) {
	return openBridge(ctx, e, "local:")
}}

// AsynqLane is Fire and bridge.Run with Asynq.
var AsynqLane = System{Name: "waybill-asynq", Open: func(ctx context.Context, e *Env) (Instance, error) {
	return openBridge(ctx, e, e.Redis)
}}

// RiverLane is Fire and bridge.Run with River, in the store's database.
var RiverLane = System{Name: "waybill-river", Open: func(ctx context.Context, e *Env) (Instance, error) {
	queueURL := "river+" + e.Pool.Config().ConnString()
	if !e.Migrated {
		if _, err := wire.MigrateQueue(ctx, wire.QueueOptions{URL: queueURL, Logger: log}); err != nil {
			return Instance{}, err
		}
	}
	return openBridge(ctx, e, queueURL)
}}

// RabbitLane is Fire and bridge.Run with RabbitMQ.
var RabbitLane = System{Name: "waybill-rabbitmq", Open: func(ctx context.Context, e *Env) (Instance, error) {
	return openBridge(ctx, e, e.AMQP)
}}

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

func openBridge(ctx context.Context, e *Env, queueURL string) (Instance, error) {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[Order](reg, Order{}.Kind())
	var options waybill.Options
	if e.Ordered {
		options.Flow = &waybill.Flow{Ordered: true, Key: waybill.KeyOf(Order.Kind)}
	}
	waybill.On(reg, "job", func(_ context.Context, o Order) error { e.handleOrder(o); return nil }, options)
	st, err := e.OpenStore(ctx, reg)
	if err != nil {
		return Instance{}, err
	}
	e.DeleteAtEnd(queueURL, st.Info().Queue(waybill.DefaultLane))
	return Instance{
		Add: func(ctx context.Context, tx pgx.Tx, o Order) error {
			_, err := st.Fire(ctx, tx, o)
			return err
		},
		AddSQL: func(ctx context.Context, tx *sql.Tx, o Order) error {
			_, err := st.Fire(ctx, waybill.FromSQL(tx), o)
			return err
		},
		Serve: func(ctx context.Context) error {
			queue, closeQueue, err := wire.OpenQueue(ctx, wire.QueueOptions{URL: queueURL, Logger: log})
			if err != nil {
				return err
			}
			defer closeQueue()
			return bridge.Run(ctx, st, queue, bridge.Options{Slots: e.Slots, Logger: log})
		},
	}, nil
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
