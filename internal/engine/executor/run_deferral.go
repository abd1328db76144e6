package executor

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/deferral"
	"github.com/waybill-go/waybill/store"
)

// A delivery only knows when the first of its deferrals in a row was. If GiveUpAfter counted from there, a job that has
// snoozed for two days would lose an attempt to a moment's outage. But if each change of the reason began a new period,
// a job that polls a flaky service would never give up. So Snooze, Unavailable and the other deferrals each have their
// own period, which begins with the first run that ends that way. A snooze shows that nothing is wrong any more, so it
// also ends the other two periods. This takes a read, which most runs can do without.

// deferralTimeout limits these reads, because they hold a slot.
const deferralTimeout = 2 * time.Second

// dateDeferrals finds out since when the deliveries of a run have been waiting for the reason that they have now.
func (e *Executor) dateDeferrals(r *run, o outcome) {
	failures := map[int]*failure{0: o.failure}
	if r.call != nil && r.call.failures != nil {
		failures = r.call.failures
	}
	ctx, cancel := context.WithTimeout(e.writes, min(deferralTimeout, r.delivery.Lease/10))
	defer cancel()
	for i, d := range append([]*waybill.Delivery{r.delivery}, r.call.followers()...) {
		if f := failures[i]; f != nil && f.Deferred && !d.DeferredAt.IsZero() {
			f.Since = e.dateDeferral(ctx, d, f.DeferredAs, r.delivery.ClaimedAt.Add(o.took), r.receiver.GiveUpAfter)
		}
	}
}

// dateDeferral returns when the period of a run's deferral began, or endedAt if it begins with this run. Unless the
// period may have reached limit, the result can be too early.
func (e *Executor) dateDeferral(
	ctx context.Context, d *waybill.Delivery, kind store.Deferral, endedAt time.Time, limit time.Duration,
) time.Time {
	table, since := deferral.TableOf(e.store), d.DeferredAt
	mayBeOver := func() bool { return endedAt.Sub(since) >= limit }
	mayEndOutage := kind == store.Snoozed && e.outages.IsProbing(d.Receiver)
	if !(kind == store.Unavailable || mayEndOutage || mayBeOver()) {
		return since
	}
	switch last, err := table.LastRun(ctx, d.ID); {
	case errors.Is(err, sql.ErrNoRows): // the run has lost its lease, and another worker has finished the delivery
		return since
	case err != nil:
		e.failures.Warn("last deferral not read, so this one doesn't count as an attempt", "error", err)
		return endedAt
	case kind == store.Snoozed:
		e.outages.Snoozed(d, last)
	case last.DeferredAs == store.Snoozed:
		return endedAt
	case last.Since.After(since):
		since = last.Since
	}
	if !mayBeOver() {
		return since
	}
	first, err := table.FirstOfKind(ctx, d.ID, kind, since)
	if err != nil { // a history that is too long to read only gets longer, so excusing this run would never end
		e.failures.Warn("history not read, so deferrals of all kinds count towards this one's time limit", "error", err)
		return since
	}
	return cmp.Or(first, endedAt)
}
