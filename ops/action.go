package ops

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/waybill-go/waybill"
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
	Early   bool    // Retry, Replay and Attempt: make scheduled deliveries due now
	Set     *Set    // optional: change only what a dry run has announced
}

// recorded is the payload of the event waybill.action.
type recorded struct {
	Action     string `json:"action"`
	By         string `json:"by"`
	Reason     string `json:"reason,omitempty"`
	Filter     any    `json:"filter"`
	Deliveries int    `json:"deliveries,omitempty"`
	Reopened   int    `json:"reopened,omitempty"` // of the deliveries
	Early      bool   `json:"early,omitempty"`
	Events     int64  `json:"events,omitempty"`
}

const actionEvent = "waybill.action"

var errDryRun = errors.New("dry run")

// batch runs change in a transaction and records what it did. It records nothing if change
// returns nil. After a dry run it rolls back.
func (a Action) batch(
	ctx context.Context, st store.Store, change func(ctx context.Context, in store.Store) (*recorded, error),
) error {
	err := st.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) error {
		did, err := change(ctx, in)
		switch {
		case err != nil:
			return err
		case a.DryRun:
			return errDryRun
		case did == nil:
			return nil
		}
		did.By, did.Reason = store.CleanText(a.By), store.CleanText(a.Reason)
		payload, err := json.Marshal(did)
		if err == nil {
			_, err = in.FireAll(ctx, waybill.Event{Name: actionEvent, Payload: payload})
		}
		if err != nil {
			return fmt.Errorf("record who did it: %w", err)
		}
		return nil
	})
	if errors.Is(err, errDryRun) {
		return nil
	}
	return err
}
