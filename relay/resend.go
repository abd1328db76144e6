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
	for r.window != nil && ctx.Err() == nil {
		r.checkSwitch()
		request, due := r.window.Lost(time.Now(), r.config.BatchSize, func() backend.Depth { return r.depth(ctx) })
		if !due {
			break
		}
		request.Relay, request.Receivers = r.id, r.lane.receivers
		rows, err := r.store.Claim(context.WithoutCancel(ctx), request)
		if err != nil {
			return r.databaseError(err)
		}
		r.window.Resent(time.Now(), request, rows)
		queued, err := r.enqueue(ctx, messagesOf(r.failCrashing(ctx, rows)))
		if sent += len(queued); err != nil || len(rows) < r.config.BatchSize {
			return err
		}
	}
	return nil
}
