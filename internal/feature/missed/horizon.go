package missed

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
)

// commitWait is the time in which most transactions commit after they have fired.
const commitWait = 100 * time.Millisecond

// horizon finds the id up to which no further event can appear.
//
// A transaction can draw id 7, and commit an hour after event 8. So the horizon keeps a checkpoint: the newest event,
// and the transactions that are firing at that time. When all of those have ended, the ids up to that event are
// complete.
type horizon struct {
	complete   int64
	newest     int64
	stuck      bool // a transaction has been open since the move before
	checkpoint Firing
	firstOpen  int64 // see lookAtEvents
}

// move assumes that no event up to the id checked is uncommitted, because all watches have passed those.
func (h *horizon) move(ctx context.Context, tables *Table, checked int64) error {
	if err := h.look(ctx, tables, checked); err != nil || h.stuck || h.complete >= h.newest {
		return err
	}
	// Under load some transaction is always open. A relay that runs once has no later move.
	clock.Sleep(ctx, commitWait)
	err := h.look(ctx, tables, checked)
	h.stuck = false
	return err
}

func (h *horizon) look(ctx context.Context, tables *Table, checked int64) error {
	now, err := tables.Firing(ctx)
	if err != nil {
		return err
	}
	return tables.sql.moveHorizon(h, ctx, tables, checked, now)
}

// lookAtTransactions is for a database that can list the transactions that are firing.
func (h *horizon) lookAtTransactions(_ context.Context, _ *Table, _ int64, now Firing) error {
	h.newest = now.Newest
	h.stuck = slices.ContainsFunc(now.Open, func(open string) bool {
		return slices.Contains(h.checkpoint.Open, open) || (open == Prepared && len(h.checkpoint.Open) > 0)
	})
	if h.stuck {
		return nil
	}
	h.complete = min(h.checkpoint.Newest, now.Newest) // a restore can set the ids back
	h.checkpoint = now
	if len(now.Open) == 0 {
		h.complete = now.Newest
	}
	return nil
}

// lookAtEvents is for MySQL, which shows open transactions only to privileged users, but their rows to all. The ids are
// complete up to the first event that is not committed. An INSERT draws its id a moment before it writes the row, so
// the horizon never passes the newest event of the look before.
func (h *horizon) lookAtEvents(ctx context.Context, tables *Table, checked int64, now Firing) error {
	newest := now.Newest
	complete := min(max(h.complete, checked), newest) // a restore or a prune can set the ids back
	first, err := tables.firstUncommitted(ctx, complete, newest)
	if err != nil {
		return err
	}
	reached := min(h.newest, newest)
	if first != 0 {
		reached = min(reached, first-1)
	}
	h.stuck = first != 0 && first == h.firstOpen
	h.complete, h.newest, h.firstOpen = max(complete, reached), newest, first
	return nil
}
