// Package staging turns a copy of a store into one that is safe to test with. The copy has the original's waiting work,
// which would reach real customers a second time, and its id, so it would accept the original's commands.
package staging

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/internal/feature/identity"
	"github.com/waybill-go/waybill/internal/feature/incoming"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/feature/unmatched"
	"github.com/waybill-go/waybill/internal/status/actionlog"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// Preview returns the work that Make would stop. It refuses a store that may be the original, because its database
// doesn't have the name that the operator expects, or because programs are running on it.
func Preview(ctx context.Context, st store.Store, database string) ([]ops.Leftover, error) {
	now, err := read.OverviewOf(ctx, st)
	switch {
	case err != nil:
		return nil, err
	case now.Database != database:
		return nil, input.Errorf("the store's database is called %q, not %q: check that --store names the copy", now.Database, database)
	case len(now.Processes)+len(now.Inboxes) > 0:
		return nil, input.Errorf("relays, workers or inboxes are running on this store, so it may be production: " +
			"check that --store names the copy, and stop its programs; if you have only just made it, try again in 30 seconds")
	}
	return ops.Leftovers(ctx, st)
}

// Make gives the store a new id, and stops its work. It is safe to repeat after an error.
func Make(ctx context.Context, st store.Store, database string, action ops.Action) error {
	if _, err := Preview(ctx, st, database); err != nil { // the question may have been open for a long time
		return err
	}
	ctx = waybill.Suppress(ctx, "the store has become a staging copy") // a subscriber would otherwise get these records
	// Batches come before deliveries, because a batch whose members are cancelled would fire its completion event.
	for _, step := range []func(context.Context, store.Store, ops.Action) error{
		renew, pauseSchedules, deleteIncoming, forgetUnmatched, cancelBatches, cancelDeliveries,
	} {
		if err := step(ctx, st, action); err != nil {
			return fmt.Errorf("the copy still has work, so run this command again before you start its programs: %w", err)
		}
	}
	return nil
}

// renew also records the action as a whole. Package ops records the changes of the other steps.
func renew(ctx context.Context, st store.Store, action ops.Action) error {
	was, err := identity.Of(ctx, st)
	if err != nil {
		return err
	}
	record := map[string]any{
		"action": "make_staging", "by": stored.CleanText(action.By), "reason": stored.CleanText(action.Reason),
		"filter": map[string]string{"database": was.Database, "fingerprint": was.Fingerprint},
	}
	return st.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) error {
		if err := identity.Renew(ctx, in.Tables()); err != nil {
			return err
		}
		return actionlog.Write(ctx, in, record, "")
	})
}

// pauseSchedules doesn't remove them, because the next relay would start them again. It also withdraws requests for a
// run, which fire in spite of a pause.
func pauseSchedules(ctx context.Context, st store.Store, action ops.Action) error {
	now, err := read.OverviewOf(ctx, st)
	if err != nil {
		return err
	}
	all, err := read.Schedules(ctx, st, now)
	for i := 0; i < len(all) && err == nil; i++ {
		_, err = ops.PauseSchedule(ctx, st, all[i].Name, 0, action)
		if run := all[i].Row.Run; err == nil && run.IsOpen() {
			run.Until, run.Omitted = now.At, "the store has become a staging copy"
			err = schedule.TableOf(st).WriteCommand(ctx, all[i].Name, stored.ScheduleRun, run)
		}
	}
	return err
}

func deleteIncoming(ctx context.Context, st store.Store, action ops.Action) error {
	for {
		ids, err := read.IncomingIDs(ctx, st, incoming.Filter{Limit: read.PageSize})
		if err != nil || len(ids) == 0 {
			return err
		}
		if n, err := ops.DeleteIncoming(ctx, st, ops.IncomingFilter{IDs: ids}, action); err != nil {
			return err
		} else if n == 0 {
			return fmt.Errorf("another transaction has locked the incoming row %d", ids[0])
		}
	}
}

func forgetUnmatched(ctx context.Context, st store.Store, _ ops.Action) error {
	return unmatched.In(st.Tables()).Clear(ctx)
}

func cancelBatches(ctx context.Context, st store.Store, action ops.Action) error {
	action.Running = true
	for page := (batches.Page{Open: true, Limit: read.PageSize}); ; {
		open, err := batches.TableOf(st).List(ctx, page)
		if err != nil || len(open) == 0 {
			return err
		}
		for _, batch := range open {
			if _, err := ops.CancelBatch(ctx, st, batch.ID, action); err != nil {
				return err
			}
			page.After = batch.ID
		}
	}
}

// cancelDeliveries includes the runs whose workers stayed with the original. It dismisses failed deliveries too, or the
// status would advise a retry.
func cancelDeliveries(ctx context.Context, st store.Store, action ops.Action) error {
	action.Running = true
	_, _, err := ops.Cancel(ctx, st, store.Filter{Status: waybill.Pending}, action)
	if err == nil {
		_, _, err = ops.Cancel(ctx, st, store.Filter{Status: waybill.Failed}, action)
	}
	return err
}
