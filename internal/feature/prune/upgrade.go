package prune

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// Release 0.14.0 records neither a service nor a Keep. So after an upgrade, the first process to prune may not be the one
// that knows how long the old events have to stay. Two facts show that somebody else does: a relay of that release is
// still running, or the store has events that a prune with the recorded times would have deleted long ago.

// upgradeSlack keeps a weekly prune from looking like a longer retention.
const upgradeSlack = 8 * 24 * time.Hour

// scanIsOld reads whether a relay is of release 0.14.0, which reports no Keep.
func scanIsOld(r scan.Row, isOld *bool) error {
	var text []byte
	err := r.Scan(&text)
	var state struct{ Keep *float64 }
	*isOld = json.Unmarshal(text, &state) != nil || state.Keep == nil
	return err
}

type oldEvent struct {
	changedAt   time.Time
	keepSeconds int64
}

// holdForUpgrade returns a plan for the request, in which the events that may be of release 0.14.0 stay if they have to. It
// judges by the records alone, because its result also counts for other processes.
func (f facts) holdForUpgrade(ctx context.Context, st store.Store, request store.PruneRequest) (plan Plan, err error) {
	plan.Request = request
	if f.hasOldRelay { // while it runs, it prunes them itself
		plan.isHolding, err = anyRelay(ctx, st, func(r store.QueueState) bool { return r.Keep == nil })
	}
	if !plan.isHolding && !f.isChecked && err == nil {
		var age time.Duration
		if age, err = unexplainedAge(ctx, st, f.all.request().Keep); age > 0 {
			plan.isHolding = true
			plan.Held = fmt.Errorf("events from before the upgrade are up to %d days old, which is longer than any recorded time, "+
				"so none of them are deleted: to keep them, run `bridge --namespace %s retention SERVICE TIME` with a time that covers them; "+
				"to delete them, run `bridge --namespace %[2]s prune --older-than %s` without --service or --receivers",
				age/(24*time.Hour), st.Info().Namespace, span(f.all.longest()))
		}
	}
	if plan.isHolding {
		plan.Request.Keep, plan.Request.Keeps[""] = stored.Forever, stored.Forever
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

// noteCheck makes sure that a later outage of the relays doesn't look like a longer retention, and that the check is
// repeated after a relay of release 0.14.0 has come back.
func (f facts) noteCheck(ctx context.Context, st store.Store, plan Plan) error {
	if hasPassed := !plan.isHolding; hasPassed != f.isChecked {
		return declared.TableOf(st).Set(ctx, declared.Fact{Kind: checkedUpgrade, Value: strconv.FormatBool(hasPassed)})
	}
	return nil
}
