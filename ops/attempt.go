package ops

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/status/show"
	"github.com/waybill-go/waybill/store"
)

// attemptPoll is the time between two looks for the end of an attempt.
const attemptPoll = 200 * time.Millisecond

// Attempt sends one delivery again and returns the attempt once it has ended. It ends a
// backoff. It only waits for a delivery that is due, queued or running. A delivery that
// has succeeded or was cancelled is sent again only if status says so. One that is scheduled
// for later needs action.Early, and one whose failure event has reached a receiver needs action.Handled.
//
// If no attempt ends within the timeout, the error says what the delivery waits for. It also returns an error if ctx has an
// open transaction, because no worker could see the retry before its commit.
func Attempt(
	ctx context.Context, st store.Store, id int64, status waybill.Status, timeout time.Duration, action Action,
) (ended store.Attempt, err error) {
	if ctx, err = st.LeaveTx(ctx); err != nil {
		return ended, fmt.Errorf("wait for an attempt: %w", err)
	}
	before, err := Delivery(ctx, st, id, false)
	if err != nil {
		return ended, err
	}
	now, err := read.OverviewOf(ctx, st)
	if err != nil {
		return ended, err
	}
	pause := now.PauseOf(before.Receiver)
	again := before.Status == status || before.Status == waybill.Failed
	staysPaused := pause != nil && (pause.Until.IsZero() || pause.Until.Sub(now.At) > timeout)
	switch {
	case before.Unplanned && !before.Status.Settled():
		return ended, wrongInput("delivery %d has no attempts before its event is planned. %s", id, before.Text)
	case before.Status.Settled() && !again:
		return ended, wrongInput("delivery %d has %s: to send it again, run `%s`",
			id, pastTense(before.Status), now.Advise(command.RetryAndWait(id, before.Status)))
	case before.DueAt.After(now.At) && !action.Early:
		return ended, wrongInput("delivery %d is not due: %s: to send it now, add --early", id, before.Text)
	case before.BlockedBy != 0 && before.BlockedBy != id:
		return ended, wrongInput("delivery %d is not sent, because %s: run `%s`",
			id, phrase.Blocked(before.Target, before.BlockedBy, before.behind), before.Fix)
	case before.Status != waybill.Running && staysPaused:
		why, fix := now.DescribePause(pause)
		return ended, wrongInput("delivery %d is not sent, because %s: run `%s`", id, why, now.Advise(fix))
	case before.KeyPause != nil && (before.KeyPause.Until.IsZero() || before.KeyPause.Until.Sub(now.At) > timeout):
		return ended, wrongInput("delivery %d is not sent, because %s: run `%s`",
			id, before.KeyPause.Text, before.KeyPause.Fix)
	case before.Status.Settled(), before.Status == waybill.Pending:
		if _, handled, err := Retry(ctx, st, store.Filter{IDs: []int64{id}, Status: before.Status}, action); err != nil {
			return ended, err
		} else if handled > 0 {
			return ended, wrongInput("delivery %d is not sent, because its failure event has fired, and a retry won't undo the effects: "+
				"to send it anyway, set Action.Handled", id)
		}
	}
	waiting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ended, err = nextAttempt(waiting, st, before)
	if by := show.ReplacedBy(ended); by != 0 {
		return ended, wrongInput("delivery %d is not sent, because a newer event has replaced it: run `%s`",
			id, now.Advise(command.ShowDelivery(by)))
	}
	if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
		return ended, err
	}
	after, err := Delivery(ctx, st, id, false)
	if err != nil {
		return ended, err
	}
	if after.Fix != "" {
		after.Text += fmt.Sprintf(": run `%s`", after.Fix)
	}
	return ended, read.StillWaiting(fmt.Sprintf("no attempt of delivery %d has ended within %s. %s", id, timeout, after.Text))
}

func pastTense(status waybill.Status) string {
	if status == waybill.Cancelled {
		return "been cancelled"
	}
	return string(status)
}

// nextAttempt waits for an attempt that is not in the history yet.
func nextAttempt(ctx context.Context, st store.Store, before *DeliveryDetails) (store.Attempt, error) {
	ticker := time.NewTicker(attemptPoll)
	defer ticker.Stop()
	for {
		history, err := st.History(ctx, store.HistoryFilter{Delivery: before.ID, Limit: 1})
		switch n := len(before.History); {
		case err != nil:
			return store.Attempt{}, err
		case len(history) == 1 && (n == 0 || history[0] != before.History[n-1]):
			return history[0], nil
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return store.Attempt{}, ctx.Err()
		}
	}
}

// Oldest returns the oldest matching delivery that Attempt can send: a pending one that has
// been due, or else a failed one. With filter.Early it can be scheduled for later.
func Oldest(ctx context.Context, st store.Store, filter store.Filter) (id int64, err error) {
	now, err := st.Now(ctx)
	if err != nil {
		return 0, err
	}
	statuses := []waybill.Status{filter.Status}
	if filter.Status == "" {
		statuses = []waybill.Status{waybill.Pending, waybill.Failed}
	}
	sendable := func(d store.Delivery) bool {
		return !d.Unplanned && !read.IsDeletedTask(d) && (filter.Early || !d.DueAt.After(now))
	}
	for _, status := range statuses {
		filter.Status = status
		ids, err := read.DeliveryIDs(ctx, st, filter, sendable)
		if err != nil {
			return 0, typed(err)
		}
		if len(ids) > 0 {
			return ids[0], nil
		}
	}
	return 0, wrongInput("no matching delivery is waiting or has failed")
}
