package ops

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/engine/missed"
	"github.com/waybill-go/waybill/ops/internal/act"
	"github.com/waybill-go/waybill/store"
)

// Action says who changes something, and why. Each batch of a change is one transaction,
// which also fires an event named waybill.action. In the store of a caller's transaction,
// all batches belong to that transaction.
type Action struct {
	By      string // as in "ann@host"
	Reason  string
	DryRun  bool    // change nothing, and return how much would change
	Rate    float64 // Retry: how many deliveries a second; 0 is no limit
	Waiting bool    // Retry without a status: also take pending deliveries that wait for their next attempt
	Failed  bool    // Cancel without a status: also dismiss failed deliveries
	Running bool    // Cancel: also interrupt running deliveries
	Early   bool    // Retry, Replay and Attempt: make scheduled deliveries due now
	Lost    bool    // Retry: take only the runs of workers that have stopped their heartbeats
	Set     *Set    // optional: change only what a dry run has announced
}

func (a Action) internal() act.Action {
	return act.Action{
		By: a.By, Reason: a.Reason, DryRun: a.DryRun, Rate: a.Rate, Waiting: a.Waiting, Failed: a.Failed, Early: a.Early,
		Lost: a.Lost, Running: a.Running, Set: (*act.Set)(a.Set),
	}
}

// Set binds an action to the question before it. Give a new Set to the dry run, which fills it, and
// then to the action. That changes only the members, and only if they still have the announced status.
type Set act.Set

// Len returns how many deliveries the dry run has announced.
func (s *Set) Len() int { return (*act.Set)(s).Len() }

// String returns a text for forms and URLs, which ParseSet reads in any process. It is empty until the
// set is filled.
func (s *Set) String() string { return (*act.Set)(s).String() }

// ParseSet reads the text of Set.String, with at most 5 million deliveries.
func ParseSet(text string) (*Set, error) {
	set, err := act.ParseSet(text)
	return (*Set)(set), typed(err)
}

// Retry sends deliveries again, the oldest first, and returns how many. Without a status in
// the filter it takes the failed ones, which get all their attempts again. With status
// pending it ends backoffs, and the deferrals of their keys. Without a limit it takes all that match now.
//
// A due time that is still ahead stays. With action.Early such deliveries are due now, even pending ones.
// It takes a deleted Asynq task only if the filter has its id.
//
// With action.Lost it ends the leases of a killed worker's runs, so that relays send them again. The filter may then
// be empty. A worker that is only cut off from the database could still be running them.
//
// It returns the number even with an error.
func Retry(ctx context.Context, st store.Store, filter store.Filter, action Action) (retried int, err error) {
	return result(act.Retry(ctx, st, filter, action.internal()))
}

// Cancel cancels pending and queued deliveries, the oldest first, and returns how many. It also
// returns how many go on, because they are running. Without a limit it takes
// all that match now. To cancel everything, set the filter's status to pending, which includes queued here. With status
// failed it dismisses failed deliveries, so that Status no longer reports them.
//
// With action.Running it also marks running deliveries, and counts them in both numbers. The context of such a run
// ends within 2 seconds, with the cause waybill.ErrCancelled. If the run still succeeds, so does the delivery.
// After any other end it is cancelled. Cancel refuses this while a worker of an earlier release runs.
//
// It first waits for open replays and retries, so that it also cancels their deliveries. In the
// caller's own transaction, that needs the isolation level READ COMMITTED.
//
// A target cannot select the events that a subscriber's relay has not planned yet. Cancel waits up to 2 seconds for
// them, and then counts them among those that go on, and returns an error. In the caller's own transaction it only
// counts them. There, an id or a name that matches nothing is not an error either.
//
// It returns the number of cancelled ones even with an error.
func Cancel(ctx context.Context, st store.Store, filter store.Filter, action Action) (cancelled, busy int, err error) {
	cancelled, busy, err = act.Cancel(ctx, st, filter, action.internal())
	return cancelled, busy, typed(err)
}

// Dismiss ends a problem of the kind missed, missed_pruned, unordered or unmatched without a repair, and returns how
// many events it had. An event counts once for each receiver. The empty receiver stands for all. Dismiss changes no
// event and no delivery, so a replay still works. Later events cause the problem again.
//
// It returns the number even with an error.
func Dismiss(ctx context.Context, st store.Store, kind, receiver string, action Action) (events int, err error) {
	return result(act.Dismiss(ctx, st, missed.Dismissal{Kind: missed.Kind(kind), Receiver: receiver}, action.internal()))
}

// DismissUnmatched is Dismiss for the unmatched events with one name. If there are any, always also keeps later
// incoming rows with that name from being reported.
func DismissUnmatched(ctx context.Context, st store.Store, event string, always bool, action Action) (int, error) {
	asked := missed.Dismissal{Kind: missed.Unmatched, Event: event, Always: always}
	return result(act.Dismiss(ctx, st, asked, action.internal()))
}

// Prune deletes events with their history, if their last delivery settled longer ago than
// keep, or if their own time is over. Owed deliveries and their events always stay. It ends when limit
// events are deleted, or never if limit is 0. Relays do the same every minute, unless that is turned off.
//
// It returns what it deleted even with an error.
func Prune(
	ctx context.Context, st store.Store, keep time.Duration, limit int, action Action,
) (total store.Pruned, err error) {
	return PruneInBatches(ctx, st, keep, limit, 0, action)
}

// PruneInBatches is Prune with at most rows events, attempts and payloads in each transaction.
// 0 is the store's default.
func PruneInBatches(
	ctx context.Context, st store.Store, keep time.Duration, limit, rows int, action Action,
) (total store.Pruned, err error) {
	return result(act.PruneInBatches(ctx, st, keep, limit, rows, action.internal()))
}
