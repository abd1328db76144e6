package ops

import (
	"context"
	"errors"
	"fmt"

	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// CancelBatch cancels a batch as a whole: its event never follows, it accepts no more members, and the deliveries of its
// members are cancelled as by [Cancel]. Running ones continue, unless action.Running is set. To let the event follow,
// cancel only the deliveries instead.
//
// The batch ends when its last delivery has settled. Until then, a further call cancels what is left.
func CancelBatch(ctx context.Context, st store.Store, id int64, action Action) (effect Effect, err error) {
	defer wrapError(&err, fmt.Sprintf("cancel batch %d", id))
	subject := fmt.Sprintf("batch %d", id)
	row, err := findBatch(ctx, st, id)
	if err == nil && action.Running {
		err = checkWorkers(ctx, st, "")
	}
	if err != nil {
		return Effect{}, err
	}
	var open bool
	mark := func(ctx context.Context, in store.Store) (_ *recorded, err error) {
		if open, err = batches.TableOf(in).Cancel(ctx, id); !open {
			return nil, err
		}
		return &recorded{Action: "cancel_batch", Filter: map[string]int64{"batch": id}}, nil
	}
	// In MySQL, the cancel waits among the transactions that add members, and so can complete a deadlock.
	for range maxDeadlocks {
		err = action.transact(ctx, st, mark)
		if sqldb.KindOf(err) != sqldb.Deadlock || port.Of(st).InTransaction() {
			break
		}
	}
	switch {
	case err != nil:
		return Effect{}, err
	case !open:
		return action.noEffect(subject + " has already ended"), nil
	case action.DryRun:
		owed := words.Count(row.Owed, "owed delivery", "owed deliveries")
		return action.effect(subject, "cancelled with its "+owed+", and its event would never follow"), nil
	}
	cancelled, running, err := cancelMembers(ctx, st, id, action)
	if err != nil {
		return Effect{}, fmt.Errorf("its event will not follow, but deliveries are left: repeat the command: %w", err)
	}
	effect = action.effect(subject, "cancelled with "+words.Count(cancelled, "delivery", "deliveries")+
		", and its event will not follow")
	if running > 0 {
		effect.Warnings = []string{"the batch ends after " + words.Count(running, "running delivery", "running deliveries")}
	}
	return effect, nil
}

const maxDeadlocks = 5

func cancelMembers(ctx context.Context, st store.Store, id int64, action Action) (cancelled, running int, err error) {
	action = Action{By: action.By, Reason: action.Reason, Running: action.Running}
	for after := int64(0); ; {
		events, err := batches.TableOf(st).Members(ctx, id, after, chunkSize)
		if err != nil || len(events) == 0 {
			return cancelled, running, err
		}
		ended, busy, err := Cancel(ctx, st, store.Filter{Events: events}, action)
		// A relay of 0.7.0 prunes settled members.
		if _, arePruned := errors.AsType[*NotFoundError](err); err != nil && !arePruned {
			return cancelled, running, err
		}
		cancelled, running, after = cancelled+ended, running+busy, events[len(events)-1]
	}
}
