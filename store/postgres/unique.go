package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// fireUniqueSQL is fireSQL for deliveries with unique keys. It leaves out a delivery if one of
// its keys is in use. It first waits for transactions that write or settle the other delivery. The
// rows are sorted by key, because two calls that wait for each other's keys would deadlock.
// With 100 events it needs 15 % more of the server's time, so other calls do without it.
const fireUniqueSQL = writeSQL + `
     ORDER BY d.key_1, d.key_2, d.n
        ON CONFLICT DO NOTHING
    RETURNING id
)
SELECT fired.id, written.id IS NOT NULL, (SELECT count(*) FROM deliveries) < cardinality($11::bigint[])
  FROM fired LEFT JOIN written ON written.id = fired.id ORDER BY n`

// errSettled means that the delivery with the key was settled before its event was found.
var errSettled = errors.New("a unique key was in use, and is free again: fire again")

// refuse deletes the events that were just written, because a unique key of their deliveries
// is in use. It returns the event that has the key.
func (o *operations) refuse(ctx context.Context, s session, batch *firedEvents, events []int64) (holder []int64, err error) {
	type keyHolder struct {
		key   store.Key
		event int64
	}
	var holders []keyHolder
	names := store.EventNames(batch.plans)
	read := func(r scan.Row, h *keyHolder) error { return r.Scan(&h.key.Place, &h.key.Text, &h.event) }
	in := o.in(boundTx{session: s, callers: true}) // the caller's settings could make these read whole tables
	if err := in.send(ctx, exec(deleteDeliveriesSQL, events), exec(deleteEventsSQL, events),
		query(&holders, read, uniqueHolderSQL, uniqueKeys(batch.deliveries, 0), uniqueKeys(batch.deliveries, 1))); err != nil {
		return nil, fmt.Errorf("fire %s: find the event with the unique key: %w", names, err)
	}
	if len(holders) == 0 {
		return nil, fmt.Errorf("fire %s: %w", names, errSettled)
	}
	return []int64{holders[0].event}, fmt.Errorf("fire %s: %w", names, holders[0].key.InUse())
}

const (
	deleteDeliveriesSQL = `DELETE FROM waybill.delivery WHERE event_id = ANY($1::bigint[])`
	deleteEventsSQL     = `DELETE FROM waybill.event WHERE id = ANY($1::bigint[])`
	uniqueHolderSQL     = `
SELECT 1, unique_key_1, event_id FROM waybill.delivery WHERE unique_key_1 = ANY($1::text[])
 UNION ALL
SELECT 2, unique_key_2, event_id FROM waybill.delivery WHERE unique_key_2 = ANY($2::text[])
 LIMIT 1`
)
