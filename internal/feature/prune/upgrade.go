package prune

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/feature/identity"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// Releases before 0.15.0 recorded neither a service nor a Keep. So after an upgrade, the first process to prune may not be
// the one that knows how long their events have to stay. If the store has events that a prune with the recorded times would
// have deleted long ago, somebody was keeping them.

// upgradeSlack keeps a weekly prune from looking like a longer retention.
const upgradeSlack = 8 * 24 * time.Hour

type oldEvent struct {
	changedAt   time.Time
	keepSeconds int64
}

// holdForUpgrade returns a plan for the request, in which the events without a service stay if they have to. It judges by
// the records alone, because its result also counts for other processes.
func (f facts) holdForUpgrade(ctx context.Context, st store.Store, request store.PruneRequest) (Plan, error) {
	plan := Plan{Request: request}
	if f.isChecked {
		return plan, nil
	}
	age, err := unexplainedAge(ctx, st, f.all.request().Keep)
	if age > 0 {
		plan.Request.Keep, plan.Request.Keeps[""] = stored.Forever, stored.Forever
		plan.Held = fmt.Errorf("events from before the upgrade are up to %d days old, which is longer than any recorded time, "+
			"so none of them are deleted: to keep them, run `bridge %s retention SERVICE TIME` with a time that covers them; "+
			"to delete them, run `bridge %[2]s prune --older-than %s` without --service or --receivers",
			age/(24*time.Hour), identity.FlagsOf(ctx, st), Span(f.all.longest()))
	}
	return plan, err
}

// unexplainedAge returns the age of the oldest event without a service that keep would have deleted long ago, or 0.
func unexplainedAge(ctx context.Context, st store.Store, keep time.Duration) (longest time.Duration, err error) {
	now, err := st.Now(ctx)
	if err != nil {
		return 0, err
	}
	db := st.Tables().Searching()
	read := func(r scan.Row, e *oldEvent) error { return r.Scan(scan.Time(&e.changedAt), &e.keepSeconds) }
	oldest, err := sqldb.Find(ctx, db, "read the oldest events", read, feature.SQL(db).oldest)
	for _, e := range oldest {
		if age := now.Sub(e.changedAt); age > max(keep, time.Duration(e.keepSeconds)*time.Second)+upgradeSlack {
			longest = max(longest, age)
		}
	}
	return longest, err
}

// noteCheck makes sure that a later outage of the relays doesn't look like a longer retention.
func (f facts) noteCheck(ctx context.Context, st store.Store, plan Plan) error {
	if f.isChecked || plan.Held != nil {
		return nil
	}
	return declared.TableOf(st).Set(ctx, declared.Fact{Kind: checkedUpgrade, Value: "true"})
}
