package layout

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"
)

// format1Type is the type of the messages that the release with format 1 can have left in a queue.
const format1Type = "waybill.deliver.v1"

// DeleteArchivedMessages returns how many it has deleted. The workers of commit 95ea729 are servers of Asynq,
// which archive the messages of crashed workers.
func (q Queue) DeleteArchivedMessages(ctx context.Context, now time.Time) (int, error) {
	return q.deleteMessages(ctx, q.stateKey(Archived), now.Add(clockMargin))
}

// stripped is the delivery of a copy that has lost its headers. Asynq before 0.26 has no headers, and
// writes a task without them when it retries, archives or retains it. Only sentField remains.
const stripped = "-1"

// IsStripped reports whether a task is a copy that has lost its headers.
func (q Queue) IsStripped(ctx context.Context, id string) (bool, error) {
	return isStrippedScript.Run(ctx, q.client, []string{q.taskKey(id)}).Bool()
}

var isStrippedScript = redis.NewScript(originLua + `return origin(KEYS[1]) == "` + stripped + `" and 1 or 0`)
