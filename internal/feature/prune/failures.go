package prune

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/feature/failure"
	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/internal/storage/taskrows"
	"github.com/waybill-go/waybill/store"
)

// An event with a failed delivery stays until someone has dealt with it, unless a program has declared how long to keep
// it, which may be for privacy.

// candidate is an event that may be one of those, or that stays because it is in the log of actions.
type candidate struct {
	id        int64
	service   string
	hasFailed bool // or is unmatched; nobody has dealt with it, and it has no retention of its own
	isAction  bool // the record of one
	changedAt time.Time
}

func (c candidate) isKept(request store.PruneRequest) bool {
	return (c.hasFailed && request.KeepsFailuresOf(c.service)) || (c.isAction && time.Since(c.changedAt) < ActionsKept)
}

func (c candidate) isOld(request store.PruneRequest) bool {
	return time.Since(c.changedAt) >= request.KeepOf(c.service)
}

func scanCandidate(r scan.Row, c *candidate) error {
	return r.Scan(&c.id, &c.service, &c.hasFailed, &c.isAction, scan.Time(&c.changedAt))
}

// keepFailures is plug.Feature.Keep. It still has the copies in Asynq's archive deleted, because Redis is no place for a
// backlog without a limit.
func keepFailures(ctx context.Context, p plug.Prune) (kept []int64, err error) {
	if len(p.Failed) == 0 || !p.Request.KeepFailures {
		return nil, nil
	}
	onlookers, err := failure.Onlookers(ctx, p.DB, p.Tx.Write)
	if err != nil {
		return nil, err
	}
	var found []candidate
	read := sqldb.Query(&found, scanCandidate, feature.SQL(p.DB).failedAmong, named.Args{"ids": p.Failed}, onlookers)
	if err := p.Tx.Write(ctx, read); err != nil {
		return nil, err
	}
	for _, c := range found {
		if c.isKept(p.Request) {
			kept = append(kept, c.id)
		}
	}
	if len(kept) == 0 || p.Request.DryRun {
		return kept, nil
	}
	return kept, taskrows.RecordPruned(ctx, p.DB, p.Tx, kept)
}

// reopenFailures is plug.Feature.Prune. A failure whose failure event is gone counts as dealt with. So if that event goes
// without having been delivered, its failure has to record that. It keeps the event's name, because some receivers may have
// acted on it, which operators need to know before a retry. The mark is a null in failure_unreceived, which no release
// writes together with a name. True would claim that the event has no receiver.
func reopenFailures(ctx context.Context, p plug.Prune) error {
	events := p.Events
	if p.Large != 0 {
		events = []int64{p.Large}
	}
	if len(events) == 0 {
		return nil
	}
	onlookers, err := failure.Onlookers(ctx, p.DB, p.Tx.Write)
	if err != nil {
		return err
	}
	var ids []int64
	sql := feature.SQL(p.DB)
	read := sqldb.Query(&ids, scan.One[int64], sql.undeliveredFor, named.Args{"ids": events}, onlookers)
	if err := p.Tx.Write(ctx, read); err != nil || len(ids) == 0 {
		return err
	}
	return p.Tx.Write(ctx, sqldb.Exec(sql.reopen, named.Args{"ids": ids}))
}
