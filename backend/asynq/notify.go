package asynq

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"
)

// enqueuedChannel has the names of queues with new messages. Its prefix fits the ACL rule &asynq:*.
const enqueuedChannel = "asynq:waybill:enqueued"

const (
	subscribeTimeout = 2 * time.Second
	subscribePause   = 5 * time.Second // after a failure
)

// notification returns the command that notifies the consumers of a queue. It is a script with a
// key, so that it follows the messages to their node of a cluster. It ignores a missing permission.
func notification(queue string) command {
	return command{
		source: `redis.pcall("PUBLISH", ARGV[1], ARGV[2]) return 1`,
		keys:   []string{key(queue, "pending")}, args: []any{enqueuedChannel, queue},
	}
}

// listen passes notifications to the consumers until ctx ends.
func (g *group) listen(ctx context.Context) {
	for ctx.Err() == nil {
		g.warn(ctx, "subscribing to "+enqueuedChannel+" failed, workers only poll", g.subscribe(ctx))
		pause(ctx, subscribePause)
	}
}

func (g *group) subscribe(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, subscribeTimeout)
	defer cancel()
	subscription := g.redis.Subscribe(limited, enqueuedChannel)
	defer subscription.Close()
	defer context.AfterFunc(ctx, func() { subscription.Close() })()
	if _, err := subscription.ReceiveTimeout(limited, subscribeTimeout); err != nil {
		return err
	}
	g.pollNow.send()
	for event := range subscription.ChannelWithSubscriptions() {
		switch event := event.(type) {
		case *redis.Subscription: // the client has connected again, and may have missed notifications
			g.pollNow.send()
		case *redis.Message:
			for _, c := range g.consumers() {
				if c.queue == event.Payload {
					c.ready.send()
				}
			}
		}
	}
	return nil
}
