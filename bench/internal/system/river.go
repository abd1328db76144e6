package system

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

// River is plain River. Its workers have the shortest fetch cooldown, because the default allows
// only ten jobs per slot and second. At full speed its producer keeps the default, which notifies less often.
var River = System{Name: "river", Open: func(ctx context.Context, e *Env) (Instance, error) {
	driver := riverpgxv5.New(e.Pool)
	migrator, err := rivermigrate.New(driver, &rivermigrate.Config{Logger: log})
	if err != nil {
		return Instance{}, err
	}
	if !e.Migrated {
		if _, err := migrator.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
			return Instance{}, err
		}
	}
	config := &river.Config{Logger: log}
	if e.NotifyEach {
		config.FetchCooldown = time.Millisecond
	}
	producer, err := river.NewClient(driver, config)
	return Instance{
		Add: func(ctx context.Context, tx pgx.Tx, o Order) error {
			_, err := producer.InsertTx(ctx, tx, o, nil)
			return err
		},
		Serve: func(ctx context.Context) error { return serveRiver(ctx, e) },
	}, err
}}

func (e *Env) riverConfig() *river.Config {
	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(_ context.Context, job *river.Job[Order]) error { e.handleOrder(job.Args); return nil }))
	cooldown := time.Millisecond
	if e.Untuned {
		cooldown = river.FetchCooldownDefault
	}
	return &river.Config{
		Workers: workers, Logger: log, FetchCooldown: cooldown,
		Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: e.Slots}},
	}
}

func serveRiver(ctx context.Context, e *Env) error {
	client, err := river.NewClient(riverpgxv5.New(e.Pool), e.riverConfig())
	if err != nil {
		return err
	}
	if err := client.Start(context.WithoutCancel(ctx)); err != nil {
		return err
	}
	<-ctx.Done()
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	return client.Stop(stopping)
}
