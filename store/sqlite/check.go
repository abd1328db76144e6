package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// Check returns an error if the file or its tables cannot be used.
func (d *database) Check(ctx context.Context) error {
	if err := cmp.Or(d.files.refuseRival(), d.files.check()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	from, err := d.reader()
	if err != nil {
		return err
	}
	state, err := schema.SQLite(d.namespace).Inspect(schema.QueryOf(ctx, from))
	if err == nil {
		err = state.Err()
	}
	if err == nil && ready.RoleOf(ctx) != 0 {
		err = d.checkWrites(ctx)
	}
	if err != nil {
		return fmt.Errorf("check namespace %s in the SQLite store %s: %w", d.namespace, d.path, err)
	}
	return nil
}

func (d *database) Refusals() *ready.Refusals { return &d.refusals }

// checkLockWait leaves a readiness probe time for the queue.
const checkLockWait = 2 * time.Second

// checkWrites runs a write that changes no page of the file.
func (d *database) checkWrites(ctx context.Context) error {
	wait, cancel := context.WithTimeout(ctx, checkLockWait)
	defer cancel()
	life := context.WithoutCancel(ctx)
	err := d.inTx(wait, life, func(tx *sql.Tx) error {
		_, err := tx.ExecContext(life, d.sql(`DELETE FROM waybill_delivery WHERE false`))
		return err
	})
	switch {
	case err == nil:
		return nil
	case !errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("the store accepts no writes: %w: check the permissions of the file and its folder", err)
	case rows.HasTxReceiver(d.registry):
		return nil // such a receiver holds the lock while it delivers
	}
	return ready.Busy{Err: err}
}
