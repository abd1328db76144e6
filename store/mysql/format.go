package mysql

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill/internal/storage/schema"
)

// A store also works with tables of an older format. Check reads the format. While that isn't the newest one, Has and
// each heartbeat read it again, so a running process notices a migration.

var newestFormat = schema.MySQLNewest()

func (d *database) Knows(name string) bool {
	return max(int(d.format.Load()), schema.Oldest) >= schema.MySQLFormatWith(name)
}

func (d *database) Has(ctx context.Context, name string) (found bool, err error) {
	if !d.Knows(name) {
		err = d.noticeMigration(ctx)
	}
	return d.Knows(name), err
}

// noticeMigration doesn't read inside the store's transaction, whose snapshot can be older than the migration.
func (d *database) noticeMigration(ctx context.Context) error {
	if int(d.format.Load()) == newestFormat {
		return nil
	}
	err := d.lookup(committed).step(ctx, func(s *step) error {
		known := d.format.Load()
		format, err := d.namespace.FormatAfter(int(known), s.querySchema)
		d.format.CompareAndSwap(known, int64(format))
		return err
	})
	if err != nil {
		return fmt.Errorf("read the format of the tables: %w", err)
	}
	return nil
}
