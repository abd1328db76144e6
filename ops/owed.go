package ops

import (
	"context"
	"errors"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/store"
)

// Owed is how many deliveries have a status, and one of them with what it waits for.
type Owed struct {
	Status  waybill.Status `json:"status"`
	Rows    int            `json:"rows"`
	Example store.Delivery `json:"example"`
	Text    string         `json:"text"`          // about the example
	Fix     string         `json:"fix,omitempty"` // the command that helps
}

// FindOwed returns the matching deliveries that wait or run, by status. It explains why a
// retry of failed ones has found nothing.
func FindOwed(ctx context.Context, st store.Store, filter store.Filter) (all []Owed, err error) {
	for _, status := range []waybill.Status{waybill.Pending, waybill.Queued, waybill.Running} {
		filter.Status, filter.Limit = status, 1
		found, err := st.Deliveries(ctx, filter)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			continue
		}
		rows, err := st.Matching(ctx, filter)
		if err != nil {
			return nil, err
		}
		example, err := Delivery(ctx, st, found[0].ID, false)
		if err != nil {
			return nil, err
		}
		all = append(all, Owed{
			Status: status, Rows: max(rows, 1), Example: example.Delivery, Text: example.Text, Fix: example.Fix,
		})
	}
	return all, nil
}

// Backoff is how many deliveries of a receiver wait for their next attempt.
type Backoff struct {
	Receiver string `json:"receiver"`
	Rows     int64  `json:"rows"`
	Fix      string `json:"fix"` // the command that ends the wait
}

// Backoffs returns the waits of one receiver, or of all in a lane.
func Backoffs(ctx context.Context, st store.Store, lane, receiver string) (waiting []Backoff, err error) {
	now, err := readReport(ctx, st)
	if err != nil {
		return nil, err
	}
	counts, err := st.Counts(ctx)
	if err != nil {
		return nil, err
	}
	for _, count := range counts {
		selected := count.Receiver == receiver || receiver == "" && now.laneOf(count.Receiver) == lane
		if rows := min(count.Later, count.Retrying); selected && rows > 0 {
			waiting = append(waiting, Backoff{count.Receiver, rows, command.RetryNow(count.Receiver)})
		}
	}
	return waiting, nil
}

// Paused says why a receiver is paused, and which command helps. Both are empty if it is not.
func Paused(ctx context.Context, st store.Store, receiver string) (why, fix string, err error) {
	now, err := readReport(ctx, st)
	if err != nil {
		return "", "", err
	}
	if pause := now.pauseOf(receiver); pause != nil {
		why, fix = now.describePause(pause)
	}
	return why, fix, nil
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
	sendable := func(d store.Delivery) bool { return filter.Early || !d.DueAt.After(now) }
	for _, status := range statuses {
		filter.Status = status
		ids, err := selected(ctx, st, filter, sendable)
		if err != nil {
			return 0, err
		}
		if len(ids) > 0 {
			return ids[0], nil
		}
	}
	return 0, errors.New("no matching delivery waits or has failed")
}
