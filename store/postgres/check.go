package postgres

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill/internal/schema"
)

const noPermission = "42501"

// Check returns an error if the schema, the database or a connection pooler cannot work.
func (o *operations) Check(ctx context.Context) error {
	if err := o.awaitCheck(ctx); err != nil {
		return err
	}
	if err := o.within(ctx, o.checkPooler); err != nil {
		return fmt.Errorf("check the connection: %w", err)
	}
	found, err := findOne(ctx, o, "check the database", scanEnvironment, environmentSQL)
	if err != nil {
		return err
	}
	if err := found.check(); err != nil {
		o.reconnectAfter(err)
		return fmt.Errorf("check the database: %w", err)
	}
	o.strict.Store(found.isolation != "read committed")
	format, err := o.checkTables(ctx)
	if err != nil {
		return err
	}
	if first := o.format.Swap(int64(format)) == 0; first && format < schema.Serializable && found.isolation == "serializable" {
		o.logger.WarnContext(ctx, serializableAdvice, "schema", o.namespace, "format", format)
	}
	return nil
}

func (o *operations) checkTables(ctx context.Context) (format int, err error) {
	run := runner(func(s statement) error { return o.send(ctx, s) })
	state, err := schema.Postgres(o.namespace).Inspect(run.texts)
	switch {
	case sqlState(err) == noPermission:
		err = fmt.Errorf("%w: grant the role the permissions of docs/operate/postgres.md", err)
	case err == nil && state.Format == 0:
		return 0, fmt.Errorf("schema %q has no tables: run `bridge migrate` or postgres.Migrate to create them, or correct the namespace", o.namespace)
	case err == nil:
		err = state.Err()
	}
	if err != nil {
		return 0, fmt.Errorf("check schema %q: %w", o.namespace, err)
	}
	return state.Format, nil
}

const serializableAdvice = "SERIALIZABLE transactions that fire events conflict until the tables have format 3: run `bridge migrate`"

// withFormatAdvice explains an error of Fire that newer tables would avoid.
func (o *operations) withFormatAdvice(err error) error {
	if sqlState(err) == "40001" && o.format.Load() < schema.Serializable {
		return fmt.Errorf("%w (%s)", err, serializableAdvice)
	}
	return err
}
