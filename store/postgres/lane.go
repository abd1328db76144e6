package postgres

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill/internal/port/hint"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/lanes"
	"github.com/waybill-go/waybill/store/internal/scan"
	"github.com/waybill-go/waybill/store/internal/turns"
)

// Lanes is Lane for several lanes in one transaction. Relays call it.
func (s *Store) Lanes(ctx context.Context, names []string) (map[string]store.Lane, error) {
	return s.operations.lanes(ctx, fmt.Sprintf("%d lanes", len(names)), names)
}

func (o *operations) Lane(ctx context.Context, lane string) (store.Lane, error) {
	found, err := o.lanes(ctx, "lane "+lane, []string{lane})
	return found[lane], err
}

func (o *operations) lanes(ctx context.Context, what string, names []string) (map[string]store.Lane, error) {
	receivers := lanes.Receivers(o.registry, names)
	var claimed []lanes.Claimed
	var next []lanes.Next
	var pauses []store.Pause
	statements, end := o.idleSearch()
	defer end()
	if !hint.From(ctx).Brief {
		statements = append(statements, query(&claimed, lanes.ScanClaimed, laneSQL, o.oldestClaimed(receivers)))
	}
	var peek turns.Peek
	from, hasFlow := o.claimFrom(receivers), o.hasFlow()
	if hasFlow {
		statements = append(statements, o.peekStatements(&peek, receivers, from, lanes.Horizon)...)
	}
	statements = append(append(statements, o.noticeMigration()...),
		query(&next, lanes.ScanNext, nextDueSQL, receivers, from),
		query(&pauses, scan.Pause, pausesSQL+` AND (lane = ANY($1::text[]) OR receiver <> '') ORDER BY lane, receiver`, names))
	if err := o.planned().send(ctx, statements...); err != nil {
		return nil, fmt.Errorf("read the state of %s: %w", what, err)
	}
	if hasFlow {
		next = append(next, o.turns.Learn(receivers, peek)...)
	}
	return lanes.Combine(o.registry, names, pauses, claimed, next), nil
}

// laneSQL reads the rows in flight, of all lanes. It leaves out times in the future, which exist
// after the clock was set back.
const laneSQL = `
SELECT receiver,
       max(enqueued_at) FILTER (WHERE taken_at IS NOT NULL AND enqueued_at <= now()),
       max(taken_at) FILTER (WHERE taken_at <= now()),
       count(*) FILTER (WHERE taken_at IS NULL),
       min(enqueued_at) FILTER (WHERE taken_at IS NULL),
       COALESCE(bool_or(taken_at IS NULL AND lease_expires_at <= now()), false),
       COALESCE(bool_or(lease_expires_at <= now()), false), count(*)
  FROM waybill.delivery
 WHERE status = 'claimed' AND id >= $1::bigint
 GROUP BY receiver`

// nextDueSQL starts where a claim starts: see start.go. It ends before the held rows, because
// an open snapshot keeps their old versions.
const nextDueSQL = `
SELECT receiver, available_at, now()
  FROM unnest($1::text[], $2::timestamptz[]) AS start (receiver, at)
 CROSS JOIN LATERAL (
       SELECT available_at FROM waybill.delivery AS d
        WHERE d.status = 'pending' AND d.receiver = start.receiver AND d.available_at >= start.at AND d.available_at < ` + ownKeySQL + `
        ORDER BY available_at LIMIT 1) AS first`
