package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/schema"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// OpenTx creates a new schema inside the caller's transaction and returns a store on it.
// A rollback leaves nothing of it. It is for tests; see waybilltest.Postgres.
func OpenTx(ctx context.Context, tx pgx.Tx, reg *waybill.Registry, opts ...Options) (*Store, error) {
	options, err := optionsOf(opts)
	if err == nil {
		err = rows.CheckRegistry(reg)
	}
	if err == nil {
		err = createInTx(ctx, tx, options.Namespace)
	}
	if err != nil {
		return nil, fmt.Errorf("open a store in a transaction of PostgreSQL: %w", err)
	}
	o := newOperations(nil, reg, options)
	o.format.Store(schema.PostgresFlow) // no check reads it from these new tables
	return o.withTx(tx).store(), nil
}

func createInTx(ctx context.Context, tx pgx.Tx, namespace string) error {
	script := fmt.Sprintf("CREATE SCHEMA \"%s\";\n", namespace) + schema.Script(schema.Postgres(namespace).Steps(0))
	if _, err := tx.Exec(ctx, script, pgx.QueryExecModeSimpleProtocol); err != nil {
		return fmt.Errorf("create schema %q: %w", namespace, err)
	}
	return nil
}
