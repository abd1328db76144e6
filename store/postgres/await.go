package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/waybill-go/waybill/store"
)

// A cancel cannot see the deliveries of a replay or retry that has not committed, so they would run after the
// cancel. Therefore it first waits for the locks that those transactions hold, and releases them at once.

func (o *operations) AwaitReplays(ctx context.Context, filter store.Filter) error {
	byReceiver := exec(awaitReceiverSQL, o.registry.Keys(filter.Receiver))
	wait := byReceiver
	switch {
	case filter.IDs != nil:
		wait = exec(awaitDeliveriesSQL, filter.IDs)
	case filter.Events != nil:
		wait = exec(awaitEventsSQL, filter.Events)
	}
	err := o.awaitLocks(ctx, wait)
	if sqlState(err) == noPermission { // only a role that may update events can lock them
		err = o.awaitLocks(ctx, byReceiver)
	}
	if err != nil {
		return fmt.Errorf("wait for open replays and retries: %w", err)
	}
	return nil
}

// awaitLocks takes locks and releases them, also inside a transaction.
func (o *operations) awaitLocks(ctx context.Context, lock statement) error {
	if o.tx == nil {
		return o.searching().send(ctx, lock)
	}
	err := o.savepoint(ctx, func(ctx context.Context, _ any, in store.Store) error {
		if err := in.(*Store).operations.searching().send(ctx, lock); err != nil {
			return err
		}
		return errUnlock
	})
	if errors.Is(err, errUnlock) {
		return nil
	}
	return err
}

var errUnlock = errors.New("roll back to release the locks")

// Replays and retries lock their events.
const (
	awaitEventsSQL = `SELECT id FROM waybill.event WHERE id = ANY($1::bigint[]) ORDER BY id FOR SHARE`

	awaitDeliveriesSQL = `
SELECT id FROM waybill.event
 WHERE id = ANY(ARRAY(SELECT event_id FROM waybill.history WHERE delivery_id = ANY($1::bigint[]) AND ` + settledSQL + `))
 ORDER BY id FOR SHARE`
)

// They also share two advisory locks, for filters without events: that of the receiver, and that of
// the empty name. The table's OID separates these from other namespaces and from the application's locks.
const (
	replayLockSQL = `'waybill.history'::regclass::oid::integer`

	announceSQL = `
       pg_advisory_xact_lock_shared(` + replayLockSQL + `, hashtext('')) AS all_receivers,
       pg_advisory_xact_lock_shared(` + replayLockSQL + `, hashtext(receiver)) AS one_receiver`

	announceReplaySQL = `SELECT ` + announceSQL + ` FROM (SELECT $1::text) AS replayed (receiver)`

	awaitReceiverSQL = `SELECT pg_advisory_xact_lock(` + replayLockSQL + `, hashtext(key)) FROM unnest($1::text[]) AS key`
)
