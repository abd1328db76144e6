// Package show has two longer calculations for pages and commands: why a delivery waits, and the traffic of each
// minute. Package ops gives their results the public types.
package show

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/calls"
	"github.com/waybill-go/waybill/internal/feature/failure"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// Explained is a delivery with what happened to it. ops.DeliveryDetails describes the fields.
type Explained struct {
	store.Delivery
	RecordedAt            time.Time
	Text, Fix             string
	Pause                 *store.Pause
	History               []store.Attempt
	BlockedBy, ReplacedBy int64
	KeyPause              *read.KeyPause
	Wait                  flow.Wait
	Interrupted           bool  // an operator has cancelled its run
	Leader                int64 // the first delivery of the running OnMany call that this one has joined
}

// Explain adds to the deliveries of an event what happened to them.
func Explain(
	ctx context.Context, st store.Store, now *read.Overview, recordedAt time.Time,
	deliveries []store.Delivery, filter store.HistoryFilter,
) ([]Explained, error) {
	filter.Limit = -1
	attempts, err := st.History(ctx, filter)
	if err != nil {
		return nil, err
	}
	history := map[int64][]store.Attempt{} // by delivery, oldest first
	for _, attempt := range slices.Backward(attempts) {
		history[attempt.DeliveryID] = append(history[attempt.DeliveryID], attempt)
	}
	read.ShowPlaceholders(deliveries)
	if err := read.ShowOutboxFields(ctx, st, deliveries); err != nil {
		return nil, err
	}
	if err := read.ShowFailureEvents(ctx, st, deliveries); err != nil {
		return nil, err
	}
	interrupted, err := interruptedRuns(ctx, st, deliveries)
	if err != nil {
		return nil, err
	}
	leaders, err := leadersOf(ctx, st, deliveries)
	if err != nil {
		return nil, err
	}
	details := make([]Explained, len(deliveries))
	waitsRead := 0
	for i, delivery := range deliveries {
		d := &details[i]
		d.Delivery = delivery
		d.RecordedAt = recordedAt
		d.Interrupted = slices.Contains(interrupted, delivery.ID)
		d.Leader = leaders[delivery.ID]
		d.History = append([]store.Attempt{}, history[delivery.ID]...) // not null in JSON
		if n := len(d.History); n > 0 && d.Status.Settled() {
			d.ReplacedBy = ReplacedBy(d.History[n-1])
		}
		if canWaitForKey(now, delivery) && waitsRead < explainedWaits {
			waitsRead++
			if err := readWait(ctx, st, now, d); err != nil {
				return nil, err
			}
		}
		d.Text, d.Fix = describe(now, d)
		if err := warnOfFailureEvent(ctx, st, d); err != nil {
			return nil, err
		}
		d.Fix, d.Pause = now.Advise(d.Fix), now.PauseOf(d.Receiver)
		if d.LostRuns > 0 { // the history does not have them
			d.Text += fmt.Sprintf("; %s ended without an outcome, because a worker was killed or lost the database",
				words.Count(d.LostRuns, "earlier run", "earlier runs"))
		}
	}
	return details, nil
}

// warnOfFailureEvent adds to the text if the advice is to retry a delivery whose failure event has fired.
func warnOfFailureEvent(ctx context.Context, st store.Store, d *Explained) error {
	if d.FailureEvent != "" {
		d.Text += "; " + phrase.AlreadyFired("it", d.FailureEvent)
	}
	if d.BlockedBy == 0 || d.BlockedBy == d.ID {
		return nil
	}
	fired, err := failure.Fired(ctx, st, []int64{d.BlockedBy})
	if event := fired[d.BlockedBy]; event != "" {
		d.Text += "; " + phrase.AlreadyFired(fmt.Sprint("delivery ", d.BlockedBy), event)
	}
	return err
}

func interruptedRuns(ctx context.Context, st store.Store, deliveries []store.Delivery) ([]int64, error) {
	var running []int64
	for _, d := range deliveries {
		if d.Status == waybill.Running {
			running = append(running, d.ID)
		}
	}
	if len(running) == 0 {
		return nil, nil
	}
	return st.Interrupted(ctx, running)
}

func leadersOf(ctx context.Context, st store.Store, deliveries []store.Delivery) (map[int64]int64, error) {
	var keyed []int64
	for _, d := range deliveries {
		if d.Status == waybill.Pending && d.Target != "" {
			keyed = append(keyed, d.ID)
		}
	}
	return calls.Leaders(ctx, st, keyed)
}

// ReplacedBy returns 0 unless a claim has written the attempt. A destination could give the same answer.
func ReplacedBy(attempt store.Attempt) int64 {
	if attempt.Outcome != string(waybill.Cancelled) {
		return 0
	}
	return stored.ReplacedBy(attempt.Answer)
}

// explainedWaits is for how many deliveries of an event the wait of their key is read.
const explainedWaits = 100

// canWaitForKey reports whether a delivery is due, or has a key that can be paused or blocked.
func canWaitForKey(now *read.Overview, d store.Delivery) bool {
	due := d.Status == waybill.Pending && !d.AvailableAt.After(now.At) && !d.Unplanned
	return due || ((d.Status == waybill.Pending || d.Status == waybill.Failed) && d.Target != "")
}

// readWait finds what the key of a due or failed delivery waits for.
func readWait(ctx context.Context, st store.Store, now *read.Overview, d *Explained) (err error) {
	due := d.Status == waybill.Pending
	if d.Wait, err = flowrows.TableOf(st).Wait(ctx, d.Receiver, d.Target); err != nil {
		return err
	}
	d.KeyPause = now.KeyPause(d.Receiver, d.Target, d.Wait.Pause)
	switch own := d.Wait.Delivery == d.ID; {
	case due && d.AvailableAt.After(now.At): // it waits for its own time first
		d.Wait = flow.Wait{}
	case own && due, !own && !due: // it was retried, or it blocks nothing
		d.Wait = flow.Wait{}
	case d.Wait.Reason == flow.Failed:
		d.BlockedBy = d.Wait.Delivery
	}
	return nil
}
