package wire

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/storage/extraconn"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

func (o StoreOptions) postgres() postgres.Options {
	return postgres.Options{
		Namespace: o.Namespace, PollOnly: o.PollOnly, NotifyInterval: o.NotifyInterval, Keep: o.Keep, Logger: o.Logger,
		AllowReadOnly: o.AllowReadOnly, SQL: o.SQL,
	}
}

func (o StoreOptions) pool(ctx context.Context) (*pgxpool.Pool, error) {
	return openPool(ctx, o.URL, o.Name, o.Conns)
}

func openPostgres(ctx context.Context, o StoreOptions) (store.Store, func(), error) {
	pool, err := o.pool(ctx)
	if err != nil {
		return nil, nil, err
	}
	opened, err := postgres.Open(ctx, pool, o.Registry, o.postgres())
	if err != nil {
		extraconn.Close(pool)
		return nil, nil, err
	}
	return opened, func() { extraconn.Close(pool) }, nil
}

func migratePostgres(ctx context.Context, o StoreOptions) (changed bool, err error) {
	pool, err := o.pool(ctx)
	if err != nil {
		return false, err
	}
	defer extraconn.Close(pool)
	return postgres.Migrate(ctx, pool, o.postgres())
}

func inspectPostgres(ctx context.Context, o StoreOptions) (schema.State, error) {
	namespace, err := schema.InPostgres(o.Namespace)
	if err != nil {
		return schema.State{}, err
	}
	pool, err := o.pool(ctx)
	if err != nil {
		return schema.State{}, err
	}
	defer extraconn.Close(pool)
	return namespace.Inspect(func(text string) ([]string, error) {
		rows, _ := pool.Query(ctx, text) // rows also have its error
		return pgx.CollectRows(rows, pgx.RowTo[string])
	})
}

func postgresSteps(o StoreOptions, from int) ([]schema.Step, error) {
	namespace, err := schema.InPostgres(o.Namespace)
	return namespace.StepsWithSchema(from), err
}

func dropPostgres(ctx context.Context, o StoreOptions) error {
	pool, err := o.pool(ctx)
	if err != nil {
		return err
	}
	defer extraconn.Close(pool)
	return postgres.Drop(ctx, pool, o.postgres())
}
