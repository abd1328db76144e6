package feed

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/base/clock"
)

const (
	subscribeTimeout = 2 * time.Second
	subscribePause   = 5 * time.Second // after a failure
	// pingEvery lets go-redis notice a broken subscription. Its own pings would continue while the server is idle.
	pingEvery = 3 * time.Second
)

// startListening waits for the first fetch, because a server that was never started doesn't close its client.
func (f *feed) startListening() {
	if f.stopListening != nil {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	f.stopListening = stop
	f.background.Go(func() {
		for again := true; again; again = clock.Sleep(ctx, subscribePause) {
			if err := f.listen(ctx); err != nil && ctx.Err() == nil {
				f.log.Warn("subscribing to "+layout.EnqueuedChannel+" failed, the server only polls", "error", err)
			}
		}
	})
}

// listen wakes the server for each notification, until ctx ends.
func (f *feed) listen(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, subscribeTimeout)
	defer cancel()
	subscription := f.Subscribe(limited, layout.EnqueuedChannel)
	defer subscription.Close()
	defer context.AfterFunc(ctx, func() { subscription.Close() })()
	confirmation, err := subscription.ReceiveTimeout(limited, subscribeTimeout)
	if err != nil {
		return err
	}
	f.wake(confirmation)
	events, pings := subscription.ChannelWithSubscriptions(redis.WithChannelHealthCheckInterval(0)), time.Tick(pingEvery)
	for {
		select {
		case event, open := <-events:
			if !open {
				return nil
			}
			f.wake(event)
		case <-pings:
			if f.hadTasks.Swap(false) {
				_ = subscription.Ping(ctx) // after an error, go-redis connects again
			}
		}
	}
}

func (f *feed) wake(event any) {
	switch event := event.(type) {
	case *redis.Subscription: // notifications may have been missed until now
		f.queues.markAll()
		f.enqueued.Send()
	case *redis.Message:
		if f.queues.mark(event.Payload) {
			f.enqueued.Send()
		}
	}
}
