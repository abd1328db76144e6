package asynq

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	keyPatience = 500 * time.Millisecond // how long a transaction waits for Redis
	keyRest     = time.Second            // how long Redis is not asked after an error
)

// keyCheck looks for keys in Redis. Without an answer they count as free, because an outage of
// Redis must not stop transactions.
type keyCheck struct {
	redis    *Backend
	patience time.Duration

	overdue  atomic.Int64 // requests that have taken longer than patience, and go on
	failedAt atomic.Int64 // in Unix nanoseconds
}

// keyHolder is the task that has a key in Redis: the delivery id of a recorded task that has
// ended, or one of the constants.
type keyHolder int64

const (
	noHolder    keyHolder = 0
	otherHolder keyHolder = -1
)

type keyHolders struct{ id, unique keyHolder }

// holders returns the tasks with the keys of r. A nil keyCheck finds none.
func (k *keyCheck) holders(ctx context.Context, queue string, r *recorded) (found keyHolders) {
	if k == nil || k.overdue.Load() > 0 || time.Since(time.Unix(0, k.failedAt.Load())).Abs() < keyRest {
		return found
	}
	answer := make(chan keyHolders, 2)
	late := time.AfterFunc(k.patience, func() {
		k.overdue.Add(1)
		answer <- keyHolders{}
	})
	go func() {
		answer <- k.ask(queue, r)
		if !late.Stop() {
			k.overdue.Add(-1)
		}
	}()
	var halfTime <-chan time.Time // the database needs the rest
	if end, ok := ctx.Deadline(); ok {
		halfTime = time.After(time.Until(end) / 2)
	}
	select {
	case found = <-answer:
	case <-halfTime:
	case <-ctx.Done():
	}
	return found
}

func (k *keyCheck) ask(queue string, r *recorded) keyHolders {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	keys := []string{key(queue, "t:"+r.ID)}
	if r.Lock != "" {
		keys = append(keys, r.Lock)
	}
	found, err := holdersScript.Run(ctx, k.redis.redis, keys, key(queue, "t:")).Int64Slice()
	if err != nil {
		if before := k.failedAt.Swap(time.Now().UnixNano()); time.Since(time.Unix(0, before)) > time.Minute {
			k.redis.log.Warn("TaskID and Unique are checked only in the database, because Redis does not answer", "error", err)
		}
		return keyHolders{}
	}
	return keyHolders{keyHolder(found[0]), keyHolder(found[1])}
}

// holdersScript ignores the copy of a recorded task that has not ended, because its row has the keys.
// A stripped copy has not ended either, because its server records no outcome.
var holdersScript = redis.NewScript(originLua + `
local function holder(key)
	if plain(key) then
		return -1
	end
	local state = redis.call("HGET", key, "state")
	if state ~= "archived" and state ~= "completed" then
		return 0
	end
	local delivery = origin(key)
	if delivery == "` + stripped + `" then
		return 0
	end
	return tonumber(delivery) or -1
end
local locked = KEYS[2] and redis.call("GET", KEYS[2])
return {holder(KEYS[1]), locked and holder(ARGV[1] .. locked) or 0}
`)
