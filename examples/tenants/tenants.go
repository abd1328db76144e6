// Package tenants delivers events and Asynq tasks for tenants that each have their own database: see docs/tenants.md.
package tenants

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store/postgres"
)

// Tenant has everything that belongs to one database.
type Tenant struct {
	Name   string
	Queue  string // the Asynq queue for its tasks
	DB     *postgres.DB
	Store  *postgres.Store
	Outbox *waybillasynq.Outbox
}

// Tenants has the tenants that this process is serving.
type Tenants struct {
	Redis redis.UniversalClient
	// Setup declares a tenant's events and receivers, and returns the handler for its tasks.
	Setup func(*Tenant, *waybill.Registry) asynq.Handler

	ready sync.Map
}

// Get returns nil unless the tenant is being served.
func (all *Tenants) Get(name string) *Tenant {
	found, _ := all.ready.Load(name)
	tenant, _ := found.(*Tenant)
	return tenant
}

// Start serves a tenant in the background. It doesn't wait for the database.
// The function that it returns waits for the tenant's running work, and closes its connections.
func (all *Tenants) Start(name, databaseURL string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	started, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		if err := all.serve(ctx, name, databaseURL, started); err != nil {
			slog.Error("can't serve the tenant", "tenant", name, "error", err)
		}
	}()
	select {
	case <-started:
	case <-ended:
	}
	return func() { cancel(); <-ended }
}

func (all *Tenants) serve(ctx context.Context, name, databaseURL string, started chan<- struct{}) (err error) {
	log := slog.With("tenant", name)
	namespace := "tenant_" + name
	pool, err := pgxpool.New(ctx, databaseURL)
	if err != nil {
		return err
	}
	defer pool.Close()
	t := &Tenant{Name: name, Queue: namespace, DB: postgres.NewDB(pool)}
	reg := waybill.NewRegistry("shop")
	handler := all.Setup(t, reg)
	if t.Store, err = postgres.New(pool, reg, postgres.Options{Namespace: namespace, Logger: log}); err != nil {
		return err
	}
	queue, err := waybillasynq.NewFromRedisClient(all.Redis, waybillasynq.Options{Logger: log})
	if err != nil {
		return err
	}
	defer queue.Close()

	config := asynq.Config{Concurrency: 2, Queues: map[string]int{t.Queue: 1}}
	t.Outbox, err = waybillasynq.NewOutboxFromRedisClient(t.Store, all.Redis, config, waybillasynq.OutboxOptions{Logger: log})
	if err != nil {
		return err
	}
	defer t.Outbox.Close()
	server := t.Outbox.NewServerFromRedisClient(all.Redis, config)
	if err := server.Start(t.Outbox.Handler(handler)); err != nil {
		return err
	}
	defer server.Shutdown()

	all.ready.Store(name, t)
	defer all.ready.CompareAndDelete(name, t)
	close(started)
	ctx, cancel := context.WithCancel(ctx) // if one of the two ends, so does the other
	ended := make(chan error)
	go func() { ended <- t.Outbox.Run(ctx) }()
	go func() { ended <- bridge.Run(ctx, t.Store, queue, bridge.Options{Slots: 2, Logger: log}) }()
	err = <-ended
	cancel()
	return errors.Join(err, <-ended)
}
