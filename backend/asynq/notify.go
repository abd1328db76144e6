package asynq

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/engine/clock"
)

const (
	subscribeTimeout = 2 * time.Second
	subscribePause   = 5 * time.Second // after a failure
)

// listen passes notifications to the consumers until ctx ends.
func (g *group) listen(ctx context.Context) {
	for ctx.Err() == nil {
		g.warn(ctx, "subscribing to "+layout.EnqueuedChannel+" failed, workers only poll", g.subscribe(ctx))
		clock.Sleep(ctx, subscribePause)
	}
}

func (g *group) subscribe(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, subscribeTimeout)
	defer cancel()
	subscription := g.client.Subscribe(limited, layout.EnqueuedChannel)
	defer subscription.Close()
	stopWatching := context.AfterFunc(ctx, func() { subscription.Close() })
	defer stopWatching()
	if _, err := subscription.ReceiveTimeout(limited, subscribeTimeout); err != nil {
		return err
	}
	g.pollNow.Send()
	for event := range subscription.ChannelWithSubscriptions() {
		switch event := event.(type) {
		case *redis.Subscription: // the client has connected again, and may have missed notifications
			g.pollNow.Send()
		case *redis.Message:
			for _, c := range g.consumers() {
				if c.queue == event.Payload {
					c.ready.Send()
				}
			}
		}
	}
	return nil
}
