package postgres

import (
	"context"

	"github.com/waybill-go/waybill/internal/schema"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
)

// A store also works with tables of an older format. Check reads the format, and noticeMigration follows it afterwards.

// hasFlow reports whether the tables for order and limits exist.
func (o *operations) hasFlow() bool { return o.format.Load() >= schema.PostgresFlow }

// hasIncoming reports whether the tables for incoming rows, subscriptions and missed events exist.
func (o *operations) hasIncoming() bool { return o.format.Load() >= schema.PostgresIncoming }

// hasColumns reports whether the columns delivery.cancelled_at, event.not_before and incoming.due_at exist.
func (o *operations) hasColumns() bool { return o.format.Load() >= schema.PostgresColumns }

// notBeforeSQL returns the expression for the due time of an event.
func (o *operations) notBeforeSQL() string {
	if o.hasColumns() {
		return `(not_before)`
	}
	return `NULL::timestamptz`
}

var (
	addedFormatsSQL = schema.PostgresAddedSQL()
	newestFormat    = int64(schema.PostgresNewest())
)

// noticeMigration lets a running process use tables that were added after its check. It returns no statement if the
// tables have the newest format.
func (o *operations) noticeMigration() []statement {
	if o.KnowsFormat(newestFormat) {
		return nil
	}
	each := func(r scan.Row) error {
		var format int64
		err := r.Scan(&format)
		if err == nil && format > o.format.Load() {
			o.format.Store(format)
		}
		return err
	}
	return []statement{{Text: addedFormatsSQL, Reset: func() {}, Each: each}}
}

func (o *operations) KnowsFormat(format int64) bool { return o.format.Load() >= format }

func (o *operations) HasFormat(ctx context.Context, format int64) (found bool, err error) {
	if !o.KnowsFormat(format) {
		err = o.send(ctx, o.noticeMigration()...)
	}
	return o.KnowsFormat(format), err
}
