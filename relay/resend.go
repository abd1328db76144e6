package relay

import (
	"context"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// noteSwitch is called when the messages go to another server. Without a reason they go to
// the usual one again.
func (r *Relay) noteSwitch(reason error) {
	r.state.update(func(state *store.QueueState) {
		state.Fallback = ""
		if reason != nil {
			state.Fallback = store.CleanText(reason.Error())
		}
	})
	if reason == nil {
		return // the other server still delivers what waits there
	}
	r.switched.Store(true)
	signal(r.notified, struct{}{})
}

// resend enqueues the messages again that wait in a queue that does not deliver them. Their
// claims stay the same, so workers can take either copy, and the row refuses the other one.
func (r *Relay) resend(ctx context.Context) error {
	r.collectUnsent()
	sent := 0
	for len(r.unsent) > 0 {
		n := min(len(r.unsent), r.config.BatchSize)
		waiting, err := r.stillWaiting(context.WithoutCancel(ctx), r.unsent[:n])
		if err != nil {
			return r.databaseError(err)
		}
		r.unsent = r.unsent[n:]
		if err := r.enqueue(ctx, waiting); err != nil {
			return err
		}
		sent += len(waiting)
	}
	if sent > 0 {
		r.log.Info("messages enqueued again, because their queue does not deliver them", "messages", sent)
	}
	return nil
}

// collectUnsent moves the messages of a queue that does not deliver them out of the window.
func (r *Relay) collectUnsent() {
	if r.switched.Swap(false) && r.window != nil {
		r.unsent = append(r.unsent, r.window.Forget()...)
	}
}

// extendTimeout limits how long the leases of one batch delay it.
const extendTimeout = time.Second

// stillWaiting returns the messages of this relay that no worker has taken. It extends leases
// that are half over. Without that, the row can soon be claimed again and have another message.
func (r *Relay) stillWaiting(ctx context.Context, ids []int64) (waiting []waybill.Message, err error) {
	rows, err := r.store.Lookup(ctx, ids)
	if err != nil {
		return nil, err
	}
	now, err := r.store.Now(ctx)
	if err != nil {
		return nil, err
	}
	extending, cancel := context.WithTimeout(ctx, extendTimeout)
	defer cancel()
	for _, row := range rows {
		if row.Status != waybill.Queued || row.ClaimedBy != r.id {
			continue
		}
		if now.Sub(row.ClaimedAt) > r.lease/2 {
			_, _ = r.store.Extend(extending, row.Message, r.lease) // another session may lock the row
		}
		waiting = append(waiting, row.Message)
	}
	return waiting, nil
}
