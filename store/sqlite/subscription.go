package sqlite

import (
	"context"

	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store/internal/rows"
)

var subscriptionSQL = rows.SubscriptionSQL{
	All: `SELECT ` + rows.SubscriptionColumns + ` FROM waybill_subscription ORDER BY receiver`,
	Count: `
SELECT count(*), min(due_at), COALESCE(max(last_error), '') FROM ` + dueIndexSQL + `
 WHERE receiver = @note_receiver AND status = 'pending'`,
	Write: `
INSERT INTO waybill_subscription (` + rows.SubscriptionColumns + `)
VALUES (@receiver, @revision, @lane, @events, @since, @served_at, false)
    ON CONFLICT (receiver) DO UPDATE
   SET revision = excluded.revision, lane = excluded.lane, events = excluded.events, since = excluded.since,
       served_at = excluded.served_at, ended = false
 WHERE revision = @read_revision
RETURNING true`,
	End: `
UPDATE waybill_subscription SET ended = true, revision = @revision WHERE receiver = @receiver AND NOT ended
RETURNING true`,
	DeleteNotes: `DELETE FROM ` + dueIndexSQL + ` WHERE receiver = @note_receiver AND status = 'pending' RETURNING true`,
	DeleteEndedNotes: `
DELETE FROM ` + dueIndexSQL + `
 WHERE receiver IN (SELECT @note_prefix || receiver FROM waybill_subscription WHERE ended) AND status = 'pending'`,
	ResetFailedNotes: `
UPDATE ` + dueIndexSQL + ` SET available_at = ` + stored.SQLiteOwnKey + `
 WHERE receiver IN (SELECT value FROM json_each(@note_receivers)) AND status = 'pending'
   AND available_at < ` + stored.SQLiteOwnKey,
}

const dueIndexSQL = `waybill_delivery INDEXED BY waybill_delivery_due`

func (d *database) Subscriptions(ctx context.Context) ([]port.Subscription, error) {
	return rows.Subscriptions(ctx, d.searching(), subscriptionSQL)
}

func (d *database) EndSubscription(ctx context.Context, receiver string) (bool, int64, error) {
	return rows.EndSubscription(ctx, d.searching(), subscriptionSQL, receiver)
}

func (d *database) Subscribe(ctx context.Context, receiver string, starting bool) (bool, error) {
	return rows.Subscribe(ctx, d.searching(), subscriptionSQL, d.registry, receiver, starting)
}

func (d *database) DeleteEndedNotes(ctx context.Context) error {
	return rows.DeleteEndedNotes(ctx, d.searching(), subscriptionSQL)
}
