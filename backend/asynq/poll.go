package asynq

import (
	"context"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
)

// fullPolls is how many polls examine all queues of a cluster after one has found a task.
const fullPolls = 100

// poll finds tasks that came without a notification: from older relays, stopped workers or Asynq's
// tools. One command examines all empty queues. A cluster refuses that, so its queues take turns.
func (g *group) poll(ctx context.Context, interval time.Duration) {
	var sharded bool
	switch g.redis.(type) {
	case *redis.ClusterClient, *redis.Ring:
		sharded = true
	}
	for turn, fullUntil := 0, 0; ; turn++ {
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
			n, err := g.redis.Exists(ctx, pendingKeys(idle)...).Result()
			if n == 0 && err == nil {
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
	pipe := g.redis.Pipeline()
	var answers []*redis.IntCmd
	for _, list := range pendingKeys(consumers) {
		answers = append(answers, pipe.Exists(ctx, list))
	}
	_, err := pipe.Exec(ctx)
	for i, c := range consumers {
		if answers[i].Val() > 0 {
			c.ready.send()
			found = true
		}
	}
	if err != nil {
		g.warn(ctx, "polling for messages failed", err)
		pause(ctx, errorPause)
	}
	return found
}

func pendingKeys(consumers []*consumer) []string {
	keys := make([]string, len(consumers))
	for i, c := range consumers {
		keys[i] = key(c.queue, "pending")
	}
	return keys
}
