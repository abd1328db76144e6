package postgres

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// orderedReceiver is that of the RabbitMQ Outbox. A row that was committed before another one
// was fired is claimed first. So its available_at is the time of the statement that fires, and
// claims never start after a row that an open transaction may still commit.
const orderedReceiver = stored.RabbitMQOutbox

// orderMark is a past claim. Rows before its newest one are from transactions with smaller ids.
type orderMark struct {
	transaction int64
	newest      time.Time
}

// claimOrdered claims for orderedReceiver. The start follows a claim only after all older
// transactions have ended. Those that only read, like a backup, have no id and do not delay it.
func (o *operations) claimOrdered(ctx context.Context, relay string, from []time.Time, args []any) ([]claimedRow, error) {
	var rows []claimedRow
	var oldest, own []int64
	err := o.sendClaim(ctx, &rows,
		query(&oldest, scan.One, `SELECT txid_snapshot_xmin(txid_current_snapshot())`),
		query(&rows, scanClaimed(relay), claimOrderedSQL, append(args, from)...),
		query(&own, scan.One, `SELECT COALESCE(txid_current_if_assigned(), 0)`))
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	if newest, ok := o.starts.passMark(oldest[0], orderMark{own[0], rows[len(rows)-1].availableAt}); ok {
		o.claimed([]string{orderedReceiver}, from, newest)
	}
	return rows, nil
}

// passMark replaces the mark if the oldest open transaction is newer. It returns the time up to
// which all rows are committed and claimed.
func (c *claimStarts) passMark(oldest int64, next orderMark) (newest time.Time, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if oldest <= c.mark.transaction {
		return time.Time{}, false
	}
	newest, c.mark = c.mark.newest, next
	if next.newest.Before(newest) {
		newest = next.newest
	}
	return newest, !newest.IsZero()
}
