package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/behaviour"
	"github.com/waybill-go/waybill/store"
)

// Each receiver has its own type of event.
type (
	troubledJob behaviour.Job
	healthyJob  behaviour.Job
)

// declare gives a receiver a lane and an event of the same name.
func declare[T troubledJob | healthyJob](name string, config behaviour.Config, reg *waybill.Registry, r *receiver) {
	o := config.Receivers[name]
	options := waybill.Options{
		Lane: name, MaxAttempts: o.MaxAttempts, Timeout: o.Timeout, Lease: o.Lease, Flow: flowOf(o), OnFailure: failureEvent,
		GiveUpAfter: o.GiveUpAfter, Backoff: o.Backoff, ExpiresAfter: o.ExpiresAfter,
	}
	if o.Keyed || o.Ordered {
		options.Flow.Key = waybill.KeyOf(func(job T) string { return behaviour.Job(job).Key })
	}
	run := func(ctx context.Context, job T) error { return r.run(ctx, behaviour.Job(job)) }
	write := func(ctx context.Context) string {
		return fmt.Sprintf("INSERT INTO %s VALUES (%d)", writesTable(config), waybill.DeliveryFrom(ctx).Event.ID)
	}
	if o.IdleOrder {
		flow := &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(job behaviour.Job) string { return job.Key })}
		reg.Add(waybill.Receiver{
			Key: name + ".idle", Event: "never", Options: waybill.Options{Lane: name, Flow: flow},
			Run: func(context.Context, *waybill.Delivery) error { return nil },
		})
	}
	waybill.Declare[T](reg, name)
	switch {
	case o.MaxEvents > 0:
		onMany(reg, name, options, o, r)
	case !o.OnTx:
		waybill.On(reg, name, run, options)
	case config.Store == "postgres":
		waybill.OnTx(reg, name, func(ctx context.Context, tx pgx.Tx, job T) error {
			must(tx.Exec(ctx, write(ctx)))
			return run(ctx, job)
		}, options)
	default:
		waybill.OnTx(reg, name, func(ctx context.Context, tx *sql.Tx, job T) error {
			must(tx.ExecContext(ctx, write(ctx)))
			return run(ctx, job)
		}, options)
	}
}

func newBridge(config behaviour.Config, st store.Store, r *receiver) engine {
	options := bridge.Options{Drain: config.Drain}
	if config.Hooks {
		watch(&options, config, r)
	}
	return engine{
		event: func(job behaviour.Job) any {
			if job.Receiver == "healthy" {
				return healthyJob(job)
			}
			return troubledJob(job)
		},
		run: func(ctx context.Context) error {
			return bridge.Run(ctx, st, local.New(), options)
		},
	}
}

func flowOf(o behaviour.Options) *waybill.Flow {
	if !o.Keyed && !o.Ordered && o.Limit == (waybill.Limit{}) {
		return nil
	}
	return &waybill.Flow{Ordered: o.Ordered, Limit: o.Limit}
}

func jobIn(payload []byte) (job behaviour.Job) {
	check(json.Unmarshal(payload, &job))
	return job
}
