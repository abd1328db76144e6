// Package batch runs a step after a group of other events has been handled. For example, you can resize an album's
// photos in parallel, and publish the album when they are all done.
//
// Fire the events of the group, called its members, as usual. In the same transaction, call [Start] with their ids and
// the event that should follow them, called the completion event:
//
//	id, err := store.Fire(ctx, tx, PhotoUploaded{ID: 7}) // for each photo
//	_, err = batch.Start(ctx, store, tx, AlbumUploaded{ID: 1}, ids)
//
// When every member has finished, whether it succeeded, failed or was cancelled, Waybill fires the completion event,
// exactly once. Its receivers are ordinary receivers, and can find out how the members ended with [ResultFrom].
//
// To group Asynq tasks, see the methods Fire and Event of [asynq.Outbox]. Package [ops] lists and cancels batches, and
// docs/batches.md has the details.
//
// [asynq.Outbox]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/asynq#Outbox
// [ops]: https://pkg.go.dev/github.com/waybill-go/waybill/ops
package batch

import (
	"context"
	"errors"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/store"
)

// Options are optional properties of a batch.
type Options struct {
	// Name is for operators and for [Result], as in "album 7". It need not be unique.
	Name string
	// WaitForFailed keeps the batch open while a delivery has failed, until an operator retries or dismisses it.
	WaitForFailed bool
}

// Start begins a batch in the caller's transaction, and returns its id. members are ids that Fire has returned, in this
// transaction or in a committed one. The batch cannot end before the commit, so it can start empty and be filled with
// [Add]. If it is still empty then, it ends at once.
//
// then is the event that follows: anything that Fire accepts, with a payload of at most 1 MiB. A [waybill.Event] without
// a payload gets the [Result] as JSON. Start calls the targets and key functions of its receivers, as Fire would. If its
// dedupe key is in use at the end, no second event is fired. A unique key that is in use drops only that delivery.
// A type that wraps the store gets the event in FireAll, as a [waybill.Plan].
func Start(ctx context.Context, st store.Store, tx waybill.Tx, then any, members []int64, opts ...Options) (int64, error) {
	var options Options
	if len(opts) > 0 {
		options = opts[0]
	}
	request := batches.Request{Name: options.Name, WaitForFailed: options.WaitForFailed, Then: then, Members: members}
	id, err := batches.Start(ctx, st, tx, request)
	if err != nil {
		return 0, fmt.Errorf("start a batch: %w", err)
	}
	return id, nil
}

// ErrEnded means that a batch has ended, has been cancelled, or does not exist. The transaction can continue. If a
// receiver returns this error, its delivery fails without another attempt.
var ErrEnded = batches.ErrEnded

// Add adds members to a batch, in the caller's transaction. The batch cannot end before that transaction does. Adding a
// member twice has no effect.
//
// Outside the transaction of Start and the runs of members, the batch can end at any time, and Add then returns
// [ErrEnded].
func Add(ctx context.Context, st store.Store, tx waybill.Tx, id int64, members ...int64) error {
	if err := batches.Add(ctx, st, tx, id, members); err != nil {
		return fmt.Errorf("add members to batch %d: %w", id, err)
	}
	return nil
}

// AddToCurrent is [Add] for the run of a member. It adds to each open batch that has the event of the running delivery.
// That delivery is still owed, so its batch cannot end first. Fill a large batch in this way, with one page of members
// for each run.
func AddToCurrent(ctx context.Context, st store.Store, tx waybill.Tx, members ...int64) error {
	running := waybill.DeliveryFrom(ctx)
	if running == nil || running.Event == nil {
		return errors.New("add members to the current batch: no delivery is running: pass the receiver's context")
	}
	if err := batches.AddBeside(ctx, st, tx, running.Event.ID, members); err != nil {
		return fmt.Errorf("add members to the batch of event %d: %w", running.Event.ID, err)
	}
	return nil
}

// Result says how a batch has ended. It counts deliveries, so a member with two receivers counts twice. A dismissed
// failure, and a delivery that Flow.Latest has replaced, count as cancelled.
type Result struct {
	ID        int64  `json:"id"`
	Name      string `json:"name"`
	Succeeded int64  `json:"succeeded"`
	Failed    int64  `json:"failed"`
	Cancelled int64  `json:"cancelled"`
}

// ResultFrom returns the result of a batch to a receiver of its following event, or to the handler of its following task.
// It returns false in other runs. The values are also in the event's headers batch-id, batch-name, batch-succeeded,
// batch-failed and batch-cancelled.
func ResultFrom(ctx context.Context) (Result, bool) {
	running := waybill.DeliveryFrom(ctx)
	if running == nil || running.Event == nil {
		return Result{}, false
	}
	result, found := batches.ResultIn(running.Event.Headers)
	return Result(result), found
}
