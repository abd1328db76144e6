package asynq

import (
	"context"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/engine/clock"
)

// fullPolls is how many polls examine all queues of a cluster after one has found a task.
const fullPolls = 100

// poll finds tasks that came without a notification: from older relays, stopped workers or Asynq's
// tools. One command examines all empty queues. A cluster refuses that, so its queues take turns.
func (g *group) poll(ctx context.Context, interval time.Duration) {
	var sharded bool
	switch g.client.(type) {
	case *redis.ClusterClient, *redis.Ring:
		sharded = true
	}
	fullUntil := 0 // the last turn that examines all queues of a cluster
	for turn := 0; ; turn++ {
		select {
		case <-ctx.Done():
			return
		case <-g.pollNow:
			g.pollEach(ctx, g.consumers())
			continue
		case <-time.After(interval):
		}
		idle := slices.DeleteFunc(slices.Clone(g.consumers()), func(c *consumer) bool { return !c.empty.Load() })
		switch {
		case len(idle) == 0:
			continue
		case !sharded:
			found, err := layout.AnyPending(ctx, g.client, queueNames(idle))
			if !found && err == nil {
				continue
			}
			sharded = redis.HasErrorPrefix(err, "CROSSSLOT") // a cluster behind one address
		case turn > fullUntil:
			idle = []*consumer{idle[turn%len(idle)]}
		}
		if g.pollEach(ctx, idle) {
			fullUntil = turn + fullPolls
		}
	}
}

// pollEach notifies the consumers of queues with tasks, and reports whether there were any.
func (g *group) pollEach(ctx context.Context, consumers []*consumer) (found bool) {
	pending, err := layout.EachPending(ctx, g.client, queueNames(consumers))
	for i, c := range consumers {
		if pending[i] {
			c.ready.Send()
			found = true
		}
	}
	if err != nil {
		g.warn(ctx, "polling for messages failed", err)
		clock.Sleep(ctx, errorPause)
	}
	return found
}

func queueNames(consumers []*consumer) []string {
	names := make([]string, len(consumers))
	for i, c := range consumers {
		names[i] = c.queue
	}
	return names
}
