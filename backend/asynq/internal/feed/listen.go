package feed

import (
	"context"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/backend/asynq/internal/notify"
)

// startListening waits for the first fetch, because a server that was never started doesn't close its client.
func (f *feed) startListening() {
	if f.stopListening != nil {
		return
	}
	ctx, stop := context.WithCancel(f.eager)
	f.stopListening = stop
	listener := notify.Listener{
		Subscribed: func(active bool) {
			if active {
				f.queues.markAll()
				f.enqueued.Send()
			}
		},
		Enqueued: func(queue string) {
			if f.queues.mark(queue) {
				f.enqueued.Send()
			}
		},
		Failed: func(err error) {
			f.log.Warn("subscribing to "+layout.EnqueuedChannel+" failed, the server only polls", "error", err)
		},
	}
	f.background.Go(func() { listener.Listen(ctx, f.UniversalClient) })
}
