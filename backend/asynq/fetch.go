package asynq

import (
	"context"
	"crypto/rand"
	"log/slog"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
)

// Consume runs no server of Asynq, because a server polls each queue and fetches one task per
// request, of any type. fetchScript changes the same keys in the same way, for a batch of messages.

const (
	fetchSize    = 100                 // more would block other clients of Redis longer
	taskLease    = 30 * time.Second    // as in Asynq
	counterLasts = 90 * 24 * time.Hour // of a day's processed tasks, as in Asynq
)

// fetchScript completes, releases and fetches messages. It returns the number of pending tasks,
// the last foreign task that it skipped, and the id and the encoding of each fetched message.
var fetchScript = redis.NewScript(foreignFunction + `
local pending, paused, active, lease, total, today, receipt = unpack(KEYS)
local prefix, expiry, counterLasts, skipped = unpack(ARGV, 1, 4)
local number, wanted, lastCompleted = tonumber(ARGV[5]), tonumber(ARGV[6]), 7 + tonumber(ARGV[7])

local processed = 0
for i = 8, #ARGV do
	local id = ARGV[i]
	if redis.call("LREM", active, -1, id) == 1 then
		redis.call("ZREM", lease, id)
		if i <= lastCompleted then
			processed = processed + redis.call("DEL", prefix .. id)
		else
			redis.call("RPUSH", pending, id)
			redis.call("HSET", prefix .. id, "state", "pending")
		end
	end
end
if processed > 0 then
	redis.call("INCRBY", total, processed)
	if redis.call("INCRBY", today, processed) == processed then
		redis.call("EXPIRE", today, counterLasts)
	end
end

local left, ids = redis.call("LLEN", pending), {}
if tonumber(redis.call("LINDEX", receipt, 0) or 0) >= number then
	-- The answer to this fetch was lost, so it gets the same messages again.
	ids = redis.call("LRANGE", receipt, 1, -1)
elseif left == 0 then
	skipped = ""
elseif wanted > 0 and redis.call("EXISTS", paused) == 0 then
	local position, examined, direction = left, wanted, -1
	if foreign(prefix .. redis.call("LINDEX", pending, -1)) then
		position, examined, direction = skipped ~= "" and redis.call("LPOS", pending, skipped) or left, 1000, 1
	else
		skipped = ""
	end
	local oldest = position > 0 and redis.call("LRANGE", pending, math.max(0, position - examined), position - 1) or {}
	for i = #oldest, 1, -1 do
		local id = oldest[i]
		if foreign(prefix .. id) then
			skipped = id
		else
			left = left - redis.call("LREM", pending, direction, id)
			redis.call("HSET", prefix .. id, "state", "active")
			redis.call("HDEL", prefix .. id, "pending_since")
			redis.call("ZADD", lease, expiry, id)
			ids[#ids + 1] = id
			if #ids == wanted then
				break
			end
		end
	end
	if #ids > 0 then
		redis.call("LPUSH", active, unpack(ids))
		redis.call("DEL", receipt)
		redis.call("RPUSH", receipt, ARGV[5], unpack(ids))
		redis.call("EXPIRE", receipt, 60)
	end
end

local answer = {tostring(left), skipped}
for _, id in ipairs(ids) do
	answer[#answer + 1] = id
	answer[#answer + 1] = redis.call("HGET", prefix .. id, "msg") or ""
end
return answer`)

// fetched is an active task.
type fetched struct {
	id, kind string
	payload  []byte
	at       time.Time
}

// fetcher sends the requests of one consumer, one at a time.
type fetcher struct {
	redis redis.UniversalClient
	queue string
	log   *slog.Logger

	receipt             string   // key with the number and the tasks of the last fetch
	answered            int64    // number of the last fetch with an answer
	skipped             string   // id of the last foreign task
	completed, released []string // ids for the next request
}

func newFetcher(client redis.UniversalClient, queue string, log *slog.Logger) *fetcher {
	return &fetcher{redis: client, queue: queue, log: log, receipt: key(queue, "waybill:fetch:"+rand.Text())}
}

// fetch returns up to n messages, and whether tasks are left in the queue. After an error, the
// next call returns the messages of the failed one. A stop does not cancel the request.
func (f *fetcher) fetch(n int) (tasks []*fetched, left bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	now := time.Now()
	var keys []string
	for _, name := range []string{"pending", "paused", "active", "lease", "processed", "processed:" + now.UTC().Format(time.DateOnly)} {
		keys = append(keys, key(f.queue, name))
	}
	args := []any{
		key(f.queue, "t:"), now.Add(taskLease).Unix(), int(counterLasts.Seconds()), f.skipped,
		f.answered + 1, min(n, fetchSize), len(f.completed),
	}
	for _, id := range slices.Concat(f.completed, f.released) {
		args = append(args, id)
	}
	answer, err := fetchScript.Run(ctx, f.redis, append(keys, f.receipt), args...).StringSlice()
	if err != nil {
		f.log.Warn("fetching messages failed", "error", err)
		return nil, false, err
	}
	f.answered++
	f.completed, f.released = nil, nil
	if f.skipped = answer[1]; f.skipped != "" {
		f.log.Warn(foreignWarning, "task_id", f.skipped)
	}
	for pair := range slices.Chunk(answer[2:], 2) {
		task := protoMessage(pair[1])
		tasks = append(tasks, &fetched{id: pair[0], kind: string(task.field(1)), payload: task.field(2), at: now})
	}
	return tasks, answer[0] != "0", nil
}

// release makes the next request return the tasks to the head of the queue, in their order.
func (f *fetcher) release(tasks []*fetched) {
	for _, task := range slices.Backward(tasks) {
		f.released = append(f.released, task.id)
	}
}

// flush completes and releases tasks during a stop. It does not retry, because the rows have leases.
func (f *fetcher) flush() {
	for len(f.completed)+len(f.released) > 0 {
		tasks, _, err := f.fetch(0)
		if err != nil {
			f.completed, f.released = nil, nil
		}
		f.release(tasks)
	}
}
