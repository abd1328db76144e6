// Package batch runs a step after a group of other events has been handled. For example, you can resize an album's
// photos in parallel, and publish the album when they are all done.
//
// Fire the events of the group, called its members, as usual. In the same transaction, call [Start] with their ids and
// the event that should follow them, called the completion event:
//
//	id, err := store.Fire(ctx, tx, PhotoUploaded{ID: 7}) // for each photo
//	_, err = batch.Start(ctx, store, tx, AlbumUploaded{ID: 1}, ids, batch.Options{Receivers: batch.Only("photo.resize")})
//
// When every member has finished, whether it succeeded, failed or was cancelled, Waybill fires the completion event,
// exactly once. Its receivers are ordinary receivers, and can find out how the members ended with [ResultFrom] and
// [Failures].
//
// To group Asynq tasks, see the methods Fire and Event of [asynq.Outbox]. Package [ops] lists and cancels batches, and
// docs/batches.md has the details.
//
// [asynq.Outbox]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/asynq#Outbox
// [ops]: https://pkg.go.dev/github.com/waybill-go/waybill/ops
package batch

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/optional"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/store"
)

// Options are optional properties of a batch.
type Options struct {
	// Name is a label such as "album 7", which appears in the dashboard and in [Result]. It doesn't have to be unique.
	Name string
	// WaitForFailed holds back the completion event until every failed delivery has been retried or dismissed. Once all
	// members have finished, the expired ones become failed too, but they don't fire failure events.
	WaitForFailed bool
	// Receivers names the receivers whose deliveries count, as in batch.Only("photo.resize"). The batch neither waits for
	// other deliveries of its members nor cancels them. Without it every delivery counts, even that of a subscriber that
	// another team adds later.
	Receivers Receivers
	// Nested makes the batch a part of the batch that the running delivery belongs to, so Start needs the context of a
	// receiver. The outer batch then waits for this one and for the deliveries of its completion event, and cancelling the
	// outer batch cancels this one too. If the delivery isn't in a batch, the new batch stands alone.
	//
	// If the outer batch doesn't have Receivers, the first transaction that starts a nested batch in it keeps it locked
	// until it commits or rolls back. A cancel of the outer batch has to wait for that lock, and a run that fails
	// during that wait still fires its failure event. On MySQL, two runs can deadlock if both call [AddToCurrent] and
	// then start a nested batch, which costs one of them an attempt.
	Nested bool
}

// Receivers is a selection of receivers, made with [Only]. The zero value selects all of them.
type Receivers struct {
	names *[]string // a slice would break programs that compare Options
}

// Only selects receivers by name. Each has to be declared in your program, or be a subscriber. The tasks in the queue
// "default" of an Asynq Outbox have the receiver "waybill.asynq.default".
func Only(names ...string) Receivers { return Receivers{new(append([]string{}, names...))} }

// Start creates a batch in your transaction and returns its id. When all the members have finished, Waybill fires the
// completion event, which you pass as then.
//
// The members are event ids that Fire has returned, in this transaction or in a committed one. You can also start with
// none and call [Add] before you commit. A batch that is still empty at the commit ends right away.
//
// To catch the mistake of passing your own ids, Start and Add refuse an id above the highest that an event has ever
// had. They can't check lower ones, because valid members may already have been deleted.
//
// The completion event can be anything that Fire accepts, with a payload of up to 1 MiB. If you pass a [waybill.Event]
// without a payload, it gets the [Result] as JSON. Start calls its receivers' key and targets functions, as Fire would.
// A function that returns no targets is asked again when the batch ends.
// If an event with its name has its dedupe key when the batch ends, it isn't fired, and if another kind of event has that
// key, the batch can't end. If a unique key is in use, only that delivery is left out.
// If you wrap the store in your own type, its FireAll gets the event as a [waybill.Plan].
//
// The batch doesn't have a result yet when Start calls those functions, so if the result is the payload, they see 0 for
// its id and all its counts. Start also calls the functions of a subscriber, and returns their error, although they are
// called again after the batch has ended.
//
// To end the batch, a relay has to declare all the ordered receivers of the completion event, except for subscribers.
// That also works if you rename or remove such a receiver with [waybill.Registry.Rename] or [waybill.Registry.Remove]
// while the batch is open. If there still isn't a suitable relay after 15 minutes, any relay ends the batch, and the
// status reports that no process can run the delivery.
func Start(ctx context.Context, st store.Store, tx waybill.Tx, then any, members []int64, opts ...Options) (int64, error) {
	options, err := optional.One(opts)
	if err != nil {
		return 0, fmt.Errorf("start a batch: %w", err)
	}
	request := batches.Request{
		Name: options.Name, WaitForFailed: options.WaitForFailed, Nested: options.Nested, Then: then, Members: members,
	}
	if options.Receivers.names != nil {
		request.Receivers = *options.Receivers.names
	}
	id, err := batches.Start(ctx, st, tx, request)
	if err != nil {
		return 0, fmt.Errorf("start a batch: %w", err)
	}
	return id, nil
}

// ErrEnded means that a batch has ended, has been cancelled, or does not exist. The transaction can continue. If a
// receiver returns this error, its delivery fails without another attempt.
var ErrEnded = batches.ErrEnded

// ErrCancelled is the case of [ErrEnded] in which the batch has been cancelled. If a receiver returns the error that it
// got, its delivery counts as cancelled instead of failed, and fires no failure event.
var ErrCancelled = batches.ErrCancelled

// ErrNoBatch is the case of [ErrEnded] in which [AddToCurrent] was called for a delivery that doesn't belong to a batch.
var ErrNoBatch = batches.ErrNoBatch

// Add adds members to a batch as part of your transaction, and keeps the batch open until that transaction ends. Adding
// a member twice has no effect.
//
// Call it in the same transaction as [Start], or from a member's receiver. Anywhere else, the batch may already have
// ended, and you get [ErrEnded]. A member that is retried after its batch has ended can still add members, but the
// completion event doesn't fire again.
//
// If your transaction adds members just before a cancel and commits just after it, a relay cancels those members at its
// next poll, so they may start running before then.
//
// At PostgreSQL's REPEATABLE READ and SERIALIZABLE levels, you get a serialization failure if the batch has ended since
// your snapshot was taken. If it has been cancelled since then, your transaction doesn't notice. Under SERIALIZABLE,
// runs that add members can conflict, and then run again.
func Add(ctx context.Context, st store.Store, tx waybill.Tx, id int64, members ...int64) error {
	if err := batches.Add(ctx, st, tx, id, members); err != nil {
		return fmt.Errorf("add members to batch %d: %w", id, err)
	}
	return nil
}

// AddToCurrent lets a member's receiver add more members to its own batch, which can't end while that receiver is
// running. Use it to fill a large batch one page at a time. If the delivery belongs to several open batches, the
// members join all of them. Otherwise it works like [Add].
//
// The events of a waybill.OnMany call can belong to different batches, so pass d.Context(ctx, nil) there, where d is
// the event's delivery from waybill.DeliveriesFrom. If you pass the call's own context and the batches differ, you get
// an error, the context is cancelled, and the events run again in smaller calls. The same goes for [Options.Nested].
func AddToCurrent(ctx context.Context, st store.Store, tx waybill.Tx, members ...int64) error {
	if err := batches.AddToCurrent(ctx, st, tx, members); err != nil {
		return fmt.Errorf("add members to the current batch: %w", err)
	}
	return nil
}

// Result says how a batch has ended. It counts deliveries, so a member with two receivers counts twice. A dismissed
// failure, and a delivery that Flow.Latest has replaced, count as cancelled. A nested batch counts with the deliveries of
// its completion event, or as one cancelled delivery if it was cancelled.
//
// If another program subscribes to that completion event, an outer batch with [Options.Receivers] only counts the
// subscriber's delivery if it is on the list.
type Result struct {
	ID        int64  `json:"id"`
	Name      string `json:"name"`
	Succeeded int64  `json:"succeeded"`
	Failed    int64  `json:"failed"`
	Cancelled int64  `json:"cancelled"`
}

// ResultFrom tells you how a batch ended. Call it in a receiver of the completion event, or in the handler of an Asynq
// task that you used as that event. Anywhere else, it returns false. The same values are in the event's headers
// batch-id, batch-name, batch-succeeded, batch-failed and batch-cancelled.
//
// If your receiver runs again after someone has retried or dismissed members, it gets their new outcomes once they have
// all finished. So it can return an error for as long as Failed isn't 0. For that, each call in a repeated run counts
// the members in the database, unless all had succeeded. The event's headers and payload never change.
//
// In a waybill.OnMany receiver, pass one event's context, as for [AddToCurrent]. With the context of a call that has
// several events, it returns false, the context is cancelled, and the events run again in smaller calls.
func ResultFrom(ctx context.Context) (Result, bool) {
	result, found := batches.CurrentResult(ctx)
	return Result(result), found
}
