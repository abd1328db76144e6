package postgres

import (
	"context"

	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// A store also works with tables of an older format. Check reads the format, and noticeMigration follows it afterwards.

// The formats that the store's own statements depend on.
var (
	flowFormat     = schema.PostgresFormatWith("flow")
	incomingFormat = schema.PostgresFormatWith("incoming")
	columnsFormat  = schema.PostgresFormatWith("delivery.cancelled_at")
)

// hasFlow reports whether the tables for order and limits exist.
func (o *operations) hasFlow() bool { return o.knowsFormat(flowFormat) }

// hasIncoming reports whether the tables for incoming rows, subscriptions and missed events exist.
func (o *operations) hasIncoming() bool { return o.knowsFormat(incomingFormat) }

// hasColumns reports whether the columns delivery.cancelled_at, event.not_before and incoming.due_at exist.
func (o *operations) hasColumns() bool { return o.knowsFormat(columnsFormat) }

// notBeforeSQL returns the expression for the due time of an event.
func (o *operations) notBeforeSQL() string {
	if o.hasColumns() {
		return `(not_before)`
	}
	return `NULL::timestamptz`
}

var (
	addedFormatsSQL = schema.PostgresAddedSQL()
	newestFormat    = schema.PostgresNewest()
)

// noticeMigration lets a running process use tables that were added after its check. It returns no statement if the
// tables have the newest format.
func (o *operations) noticeMigration() []statement {
	if o.knowsFormat(newestFormat) {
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

func (o *operations) knowsFormat(format int) bool { return o.format.Load() >= int64(format) }

func (o *operations) Knows(name string) bool { return o.knowsFormat(schema.PostgresFormatWith(name)) }

func (o *operations) Has(ctx context.Context, name string) (found bool, err error) {
	if !o.Knows(name) {
		err = o.send(ctx, o.noticeMigration()...)
	}
	return o.Knows(name), err
}
