package asynq

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	cleanInterval = time.Minute
	clockMargin   = 30 * time.Second // for the clocks of other workers, as in Asynq
)

// cleanScript deletes the messages of a sorted set up to a score. Asynq keeps about 10,000
// archived tasks at most.
var cleanScript = redis.NewScript(foreignFunction + `
local deleted = 0
for _, id in ipairs(redis.call("ZRANGEBYSCORE", KEYS[1], "-inf", ARGV[2])) do
	if not foreign(ARGV[1] .. id) then
		redis.call("DEL", ARGV[1] .. id)
		redis.call("LREM", KEYS[2], -1, id)
		deleted = deleted + redis.call("ZREM", KEYS[1], id)
	end
end
return deleted`)

// clean deletes the messages of crashed workers. Relays enqueue their rows again.
func (g *group) clean(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	now := time.Now()
	for _, c := range g.consumers() {
		if now.Sub(c.cleanedAt) < cleanInterval || ctx.Err() != nil {
			continue
		}
		if c.cleanedAt.IsZero() { // workers of earlier releases archive such messages
			g.deleteUntil(ctx, c, "archived", now.Add(clockMargin))
		}
		g.deleteUntil(ctx, c, "lease", now.Add(-clockMargin))
		c.cleanedAt = now
	}
}

func (g *group) deleteUntil(ctx context.Context, c *consumer, set string, until time.Time) {
	keys := []string{key(c.queue, set), key(c.queue, "active")}
	if n, err := cleanScript.Run(ctx, g.redis, keys, key(c.queue, "t:"), until.Unix()).Int(); err != nil {
		c.log.Debug("deleting tasks of crashed workers failed", "error", err)
	} else if n > 0 {
		c.log.Info("deleted tasks of crashed workers", "tasks", n)
	}
}
