// Package selection says what an operator's selection means, so that the commands and the dashboard cannot disagree.
// They only read flags or forms, and choose the words of the answer.
//
// These rules are part of package ops. They are kept out of its functions because they would change the results of
// programs, which pass exact filters.
package selection

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// IsWide reports whether a retry or a cancel needs the word "all", because its selection is probably a mistake. That is one
// that names nothing, as with an empty list of ids, or one that sends a receiver's whole history again.
func IsWide(filter store.Filter, own port.OwnIDs) bool {
	isNarrow := filter.IDs != nil || filter.Events != nil || filter.Batch != 0 || own != (port.OwnIDs{}) ||
		filter.Target != "" || filter.Error != "" || !filter.Since.IsZero()
	if isNarrow || filter.Status == waybill.Succeeded || filter.Status == waybill.Cancelled {
		return !isNarrow
	}
	return filter.Receiver == "" && filter.Event == "" && filter.TaskType == ""
}

// NamesEvents reports whether a selection is about single events. A correlation id isn't, because it can cover a whole import.
func NamesEvents(filter store.Filter, own port.OwnIDs) bool {
	return own.DedupeKey != "" || own.MessageID != "" || (filter.Events != nil && own.CorrelationID == "")
}

// ForRetry completes the arguments of ops.Retry. An operator who selects the scheduled deliveries wants them to run
// before their time.
func ForRetry(filter *store.Filter, action *ops.Action) {
	action.Early = action.Early || filter.State == stored.Scheduled
	filter.Nested = read.RetriesNested(*filter) // warnings have to cover the same deliveries
	stateMeansPending(filter)
}

// Handled says which failure events have already fired for the selection of a retry, or returns "".
func Handled(ctx context.Context, st store.Store, filter store.Filter, action ops.Action) (string, error) {
	fired, err := read.Handled(ctx, st, filter)
	say := phrase.AlreadyFired
	if action.Unhandled {
		say = phrase.LeftOut
	}
	return say(words.Count(len(fired), "delivery", "deliveries"), slices.Collect(maps.Values(fired))...), err
}

// OldestUnhandled is ops.Oldest for an action with Unhandled.
func OldestUnhandled(ctx context.Context, st store.Store, filter store.Filter) (int64, error) {
	id, err := ops.Oldest(ctx, st, filter)
	if err != nil {
		return 0, err
	}
	handled, err := read.Handled(ctx, st, filter)
	if err != nil || handled[id] == "" {
		return id, err
	}
	filter.Status = cmp.Or(filter.Status, waybill.Failed)
	others, err := read.DeliveryIDs(ctx, st, filter, func(d store.Delivery) bool { return handled[d.ID] == "" })
	if err != nil || len(others) == 0 {
		return 0, cmp.Or(err, input.Errorf("%s", phrase.LeftOut("all matching deliveries", handled[id])))
	}
	filter.IDs = others
	return ops.Oldest(ctx, st, filter)
}

// ForCancel completes the arguments of ops.Cancel. An id without a status also names a failed delivery.
func ForCancel(filter *store.Filter, action *ops.Action) {
	action.Failed = filter.IDs != nil && filter.Status == ""
	stateMeansPending(filter)
}

// stateMeansPending adds the status to a state such as "retrying". Without a status, a retry would look for that state
// among the failed deliveries.
func stateMeansPending(filter *store.Filter) {
	if filter.State != "" {
		filter.Status = waybill.Pending
	}
}

// Pause is ops.Pause with a dry run. Like ops.PauseKey, it says what becomes of an earlier pause. The caller writes the
// text of a change.
func Pause(
	ctx context.Context, st store.Store, lane, receiver string, length time.Duration, action ops.Action,
) (pause store.Pause, effect ops.Effect, err error) {
	if _, err := ops.Resume(ctx, st, lane, receiver, ops.Action{DryRun: true}); err != nil { // checks the names
		return pause, effect, fmt.Errorf("pause: %w", input.Cause(err))
	}
	request := store.PauseRequest{
		Lane: lane, Receiver: receiver, For: length, By: action.By, Reason: action.Reason, Replace: action.Replace,
	}
	earlier, err := read.EarlierPause(ctx, st, request)
	effect = ops.Effect{Changed: !earlier.Stays, DryRun: action.DryRun, Text: earlier.Text, Warnings: earlier.Warnings}
	if err == nil && effect.Changed && !action.DryRun {
		pause, err = ops.Pause(ctx, st, request)
	}
	return pause, effect, err
}
