package mysql

import (
	"context"
	"slices"
	"sync"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/txchain"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// These methods implement sqldb.Tables. bind.go describes the texts of their statements.

func (d *database) Tables() sqldb.Tables { return d }

func (d *database) TablesIn(ctx context.Context, tx waybill.Tx) (context.Context, sqldb.Tables, error) {
	in := d.withTx(tx)
	return txchain.ForTargets(ctx, waybill.FromSQL(in.bound.tx)), in, in.bound.err
}

func (d *database) Read(ctx context.Context, statements ...sqldb.Statement) error {
	if slices.ContainsFunc(statements, func(s sqldb.Statement) bool { return s.Long }) {
		d = d.searching()
	}
	if slices.ContainsFunc(statements, func(s sqldb.Statement) bool { return s.Uncommitted }) {
		d = d.aside(uncommitted)
	}
	return d.step(ctx, func(s *step) error { return s.runAll(statements) })
}

func (d *database) Write(ctx context.Context, statements ...sqldb.Statement) error {
	return d.step(ctx, func(s *step) error { return s.Write(ctx, statements...) })
}

func (d *database) WriteAndNotify(ctx context.Context, lane string, statements ...sqldb.Statement) error {
	return d.step(ctx, func(s *step) error { return s.WriteAndNotify(ctx, lane, statements...) })
}

func (d *database) WriteInSteps(ctx context.Context, f func(context.Context, sqldb.Writer) error) error {
	return d.step(ctx, func(s *step) error { return f(s.ctx, s) })
}

// WriteAndLock needs nothing more, because each connection has a wait_timeout.
func (d *database) WriteAndLock(ctx context.Context, statements ...sqldb.Statement) error {
	return d.Write(ctx, statements...)
}

func (d *database) CheckVisible(context.Context, ...string) error { return nil }

func (d *database) Dialect() *sqldb.Dialect { return sqldb.MySQL }

func (d *database) Location() (database, server string) { return d.name, d.address }

func (d *database) Name(table string) string { return string(d.namespace) + "_" + table }

func (d *database) Searching() sqldb.Tables { return d.searching() }

func (d *database) PlannedForArgs() sqldb.Tables { return d }

func (d *database) Planned() sqldb.Tables { return d }

func (d *database) Memory() *sync.Map { return &d.remembered }
