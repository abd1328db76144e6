package console

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/status/figures"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// ReceiverDetails is a receiver of a report, with what only its own page needs.
type ReceiverDetails struct {
	*ops.Receiver
	Times    Times            `json:"times"`
	Limits   []ops.LimitState `json:"limits"`              // empty without order and limits
	BusyKeys []BusyKey        `json:"busiest_keys"`        // at most 10, most deliveries first
	TaskRuns *TaskRuns        `json:"task_runs,omitempty"` // only for an Asynq queue with recent attempts
}

// BusyKey is a key with owed deliveries.
type BusyKey struct {
	Target   string    `json:"target"`
	Owed     int64     `json:"owed"`
	Running  int64     `json:"running"`
	FirstDue time.Time `json:"first_due"`
	// Reason is why its deliveries wait, with the words of Waits.Keys. It is empty if that is unknown.
	Reason string `json:"reason,omitempty"`
}

const shownKeys = 10

// Details returns the details of one of the report's receivers. A former key selects the current one, unless it
// still has deliveries.
func (r Report) Details(ctx context.Context, st store.Store, key string) (*ReceiverDetails, error) {
	known := read.KeysOf(r.state.Receivers)
	if !slices.Contains(known, key) {
		key = r.state.Renames.Current(key)
	}
	i := slices.Index(known, key)
	if i < 0 {
		return nil, input.NotFoundf("%w", read.UnknownReceiver(key, known))
	}
	d := &ReceiverDetails{Receiver: r.Receivers[i], Limits: r.Limits(key), BusyKeys: []BusyKey{}}
	newest := store.HistoryFilter{Receivers: r.state.Renames.Keys(key), Limit: timedAttempts}
	if d.AsynqQueue != "" {
		newest.Limit = taskAttempts
	}
	attempts, err := st.History(ctx, newest)
	if err == nil && d.AsynqQueue != "" {
		d.TaskRuns, err = r.taskRunsOf(ctx, st, attempts)
	}
	if err != nil {
		return nil, err
	}
	d.Times = r.timesOf(attempts)
	declared, recorded := r.state.Registry.Receiver(key), r.Recorded(key)
	hasTargets := (declared != nil && declared.Targets != nil) || (recorded != nil && recorded.Keyed)
	hasTargets = hasTargets && d.AsynqQueue == ""         // those of a queue are task types
	if r.stateOf(d.Receiver).Flow == nil && !hasTargets { // it has no keys, and the count is expensive
		return d, nil
	}
	return d, r.addBusyKeys(ctx, d)
}

func (r Report) addBusyKeys(ctx context.Context, d *ReceiverDetails) error {
	keys, err := figures.TableOf(r.store).BusyKeys(ctx, []string{d.Key}, shownKeys)
	if err != nil {
		return err
	}
	for _, key := range keys {
		wait, err := flowrows.TableOf(r.store).Wait(ctx, d.Key, key.Target)
		if err != nil {
			return err
		}
		if r.stateOf(d.Receiver).IsPausedKey(key.Target) { // even before the next claim
			wait.Reason = flow.Paused
		}
		d.BusyKeys = append(d.BusyKeys, BusyKey{
			Target: key.Target, Owed: key.Owed, Running: key.Running, FirstDue: key.FirstDue, Reason: string(wait.Reason),
		})
	}
	return nil
}
