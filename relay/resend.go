package relay

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/backend"
)

// resend enqueues lost messages again, also those of other relays. internal/engine/window has the rule.
func (r *Relay) resend(ctx context.Context) error {
	sent := 0
	defer func() {
		if sent > 0 {
			r.log.Info("messages enqueued again, because their queue does not deliver them", "messages", sent)
		}
	}()
	depth := func() backend.Depth { return r.depth(ctx) }
	for r.window != nil && ctx.Err() == nil {
		r.checkSwitch()
		request, due := r.window.Lost(time.Now(), r.config.BatchSize, depth)
		if !due {
			break
		}
		request.Relay = r.id
		request.Receivers = r.lane.receivers
		rows, err := r.store.Claim(context.WithoutCancel(ctx), request)
		if err != nil {
			return r.databaseError(err)
		}
		r.window.Resent(time.Now(), request, rows)
		queued, err := r.enqueue(ctx, messagesOf(r.failCrashing(ctx, rows)))
		sent += len(queued)
		if err != nil || len(rows) < r.config.BatchSize {
			return err
		}
	}
	return nil
}
