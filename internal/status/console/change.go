package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// Change is an action whose selection has been looked up in a store.
type Change struct {
	command.Action
	Store store.Store
	Found Found // its Note says what the selection leaves out
}

// Result says what an action has changed, or would change in a dry run.
type Result struct {
	Count    int    // deliveries, or the events of a dismissal
	Reopened int    // how many of a replay's deliveries had finished before
	Busy     int    // deliveries that a cancel has found running
	Handled  int    // deliveries that a retry has left out, because their failure event has fired
	Note     string // what a replay has left out

	Undo     string // the id of a cancel
	Undoable int    // how many of its deliveries an undo would bring back

	Effect ops.Effect  // of a pause or its end; for a lane or a receiver, the caller writes the text of a change
	Pause  store.Pause // the new one of a lane or a receiver
}

// Prepare completes an action with the rules that all commands, pages and remedies share.
func Prepare(ctx context.Context, st store.Store, a command.Action) (c *Change, err error) {
	// Whoever names a delivery or its event means it, and gets the Warning. A correlation id can cover a whole import.
	namesEvents := a.Own.DedupeKey != "" || a.Own.MessageID != "" || (a.Events != nil && a.Own.CorrelationID == "")
	a.Handled = a.Handled || a.IDs != nil || a.Undo != "" || namesEvents
	c = &Change{Action: a, Store: st}
	if c.Found, err = ByOwnIDs(ctx, st, c.Own, &c.Filter); err == nil && c.Undo != "" {
		c.Found.Note, err = byUndo(ctx, st, c.Undo, &c.Filter)
	}
	if c.Verb == command.ToRetry {
		c.Early = c.Early || c.State == stored.Scheduled // nothing else could be done with those
		c.Nested = read.RetriesNested(c.Filter)          // warnings have to cover the same deliveries
	}
	if c.State != "" { // otherwise a retry would look for that state among the failed deliveries
		c.Status = waybill.Pending
	}
	return c, err
}

// Apply prepares an action and applies it.
func Apply(ctx context.Context, st store.Store, a command.Action, how ops.Action) (Result, error) {
	c, err := Prepare(ctx, st, a)
	if err != nil {
		return Result{}, err
	}
	return c.Apply(ctx, how)
}

// Dismisses reports whether a cancel also selects failed deliveries without saying so, as it does for an id.
func (c *Change) Dismisses() bool { return c.IDs != nil && c.Status == "" }

// Apply makes the change. how says who does it and why, and whether this is a dry run. The result counts even with an error.
func (c *Change) Apply(ctx context.Context, how ops.Action) (did Result, err error) {
	how.Waiting, how.Early, how.Lost, how.Handled, how.Running = c.Now, c.Early, c.Lost, c.Handled, c.Running
	switch c.Verb {
	case command.ToRetry:
		did.Count, did.Handled, err = ops.Retry(ctx, c.Store, c.Filter, how)
	case command.ToCancel:
		how.Failed = c.Dismisses()
		return cancel(ctx, c.Store, c.Filter, how)
	case command.ToReplay:
		events := store.EventFilter{IDs: c.Events, Name: c.EventName, Since: c.Since, Until: c.Until, Limit: c.Limit}
		request := ops.ReplayRequest{Receivers: c.Receivers, Events: events, NewTargets: c.NewTargets, Reopen: c.Reopen}
		replayed, err := ops.ReplayAll(ctx, c.Store, request, how)
		if did.Count, did.Reopened = replayed.Added+replayed.Reopened, replayed.Reopened; replayed.Outdated > 0 {
			did.Note = words.Count(replayed.Outdated, "failure event is left out, because its delivery is",
				"failure events are left out, because their deliveries are") + " no longer failed: to replay one anyway, name it by its id"
		}
		return did, err
	case command.ToDismiss:
		did.Count, err = c.dismiss(ctx, how)
	case command.ToPause:
		did.Pause, did.Effect, err = c.pause(ctx, how)
	case command.ToResume:
		did.Effect, err = c.resume(ctx, how)
	default:
		err = fmt.Errorf("%s changes nothing", c.Verb)
	}
	return did, err
}

// Warning says which failure events have already fired for the selection of a retry, or returns "". include is what the
// operator has to do to retry those deliveries too.
func (c *Change) Warning(ctx context.Context, include string) (string, error) {
	if c.Lost {
		return "", nil
	}
	fired, err := read.Handled(ctx, c.Store, c.Filter)
	forWhom, events := words.Count(len(fired), "delivery", "deliveries"), slices.Collect(maps.Values(fired))
	if c.Handled {
		return phrase.AlreadyFired(forWhom, events...), err
	}
	return phrase.LeftOut(forWhom, include, events...), err
}

// Oldest is ops.Oldest, without the deliveries that the retry would leave out.
func (c *Change) Oldest(ctx context.Context) (int64, error) {
	filter := c.Filter
	id, err := ops.Oldest(ctx, c.Store, filter)
	if err != nil || c.Handled {
		return id, err
	}
	handled, err := read.Handled(ctx, c.Store, filter)
	if err != nil || handled[id] == "" {
		return id, err
	}
	filter.Status = cmp.Or(filter.Status, waybill.Failed)
	filter.IDs, err = read.DeliveryIDs(ctx, c.Store, filter, func(d store.Delivery) bool { return handled[d.ID] == "" })
	if err != nil || len(filter.IDs) == 0 {
		return 0, cmp.Or(err, input.Errorf("%s", phrase.LeftOut("all matching deliveries", phrase.AddHandled, handled[id])))
	}
	return ops.Oldest(ctx, c.Store, filter)
}

func (c *Change) dismiss(ctx context.Context, how ops.Action) (int, error) {
	switch {
	case c.EventName == "" && !c.Always:
		return ops.Dismiss(ctx, c.Store, c.Kind, c.Receiver, how)
	case c.Kind != "unmatched" || c.Receiver != "":
		return 0, input.Errorf("an event's name only selects among unmatched events, and excludes a receiver: remove one")
	}
	return ops.DismissUnmatched(ctx, c.Store, c.EventName, c.Always, how)
}

// pause gives a lane or a receiver what ops.PauseKey has: a dry run, and a text about an earlier pause.
func (c *Change) pause(ctx context.Context, how ops.Action) (pause store.Pause, effect ops.Effect, err error) {
	if c.Target != "" {
		effect, err = ops.PauseKey(ctx, c.Store, c.Receiver, c.Target, c.For, how)
		return pause, effect, err
	}
	if _, err := ops.Resume(ctx, c.Store, c.Lane, c.Receiver, ops.Action{DryRun: true}); err != nil { // checks the names
		return pause, effect, fmt.Errorf("pause: %w", input.Cause(err))
	}
	request := store.PauseRequest{
		Lane: c.Lane, Receiver: c.Receiver, For: c.For, By: how.By, Reason: how.Reason, Replace: how.Replace,
	}
	earlier, err := read.EarlierPause(ctx, c.Store, request)
	effect = ops.Effect{Changed: !earlier.Stays, DryRun: how.DryRun, Text: earlier.Text, Warnings: earlier.Warnings}
	if err == nil && effect.Changed && !how.DryRun {
		pause, err = ops.Pause(ctx, c.Store, request)
	}
	return pause, effect, err
}

func (c *Change) resume(ctx context.Context, how ops.Action) (ops.Effect, error) {
	if c.Target != "" {
		return ops.ResumeKey(ctx, c.Store, c.Receiver, c.Target, how)
	}
	ended, err := ops.Resume(ctx, c.Store, c.Lane, c.Receiver, how)
	return ops.Effect{Changed: ended, DryRun: how.DryRun}, err
}

// IsWide reports whether a retry or a cancel needs the word "all", because its selection is probably a mistake. That is one
// that names nothing, as with an empty list of ids, or one that sends a receiver's whole history again.
func IsWide(a command.Action) bool {
	isNarrow := a.IDs != nil || a.Events != nil || a.Batch != 0 || a.HasOwnID() || a.Target != "" || a.Error != "" || !a.Since.IsZero()
	if isNarrow || a.Status == waybill.Succeeded || a.Status == waybill.Cancelled {
		return !isNarrow
	}
	return a.Receiver == "" && a.Event == "" && a.TaskType == ""
}
