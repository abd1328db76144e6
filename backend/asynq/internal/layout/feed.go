package layout

import (
	"context"
	"crypto/rand"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
)

// Feeder fetches tasks of any type on behalf of one of Asynq's own servers, with one request at a time.
//
// Unlike a lane's messages, plain tasks have no row that would make a lost or repeated one harmless, and go-redis repeats
// a request whose answer is lost. So each fetch leaves a receipt with its number and its ids. A fetch that repeats the
// number gets the same tasks again, and a task can only be given back while it is on the receipt.
//
// No receipt helps after a kill or a long outage. Asynq then counts a failed attempt for each task that was fetched, even
// if it never started. So only the first task of a fetch can be one without a row. The server gets that task at once, and
// never has more of them at risk than with its own script. The other tasks are copies that have a pending_since. Asynq's
// tools don't set that field, so it rules out the copies that an operator has run again, whose rows have finished or
// are gone.
type Feeder struct {
	queue    Queue
	receipt  string
	answered int64 // the number of the last fetch whose tasks have arrived
	backFrom int   // the place on the receipt from which tasks have to be given back, or 0
	failed   bool  // the last request may have fetched tasks that haven't arrived
}

// NewFeeder sends no request.
func (q Queue) NewFeeder() *Feeder {
	return &Feeder{queue: q, receipt: q.key("waybill:fetch:" + rand.Text())}
}

// FedTask is an active task.
type FedTask struct {
	ID      string
	Encoded string // as Asynq's own script returns it
	HasRow  bool   // it is known to be the copy of an unfinished row
	place   int    // on the receipt, from 1
}

// feedBytes ends a fetch early, so that large payloads don't add up to a timeout.
const feedBytes = 1 << 20

// Fetch completes tasks as Queue.Complete does, and then fetches up to wanted tasks. It reports whether more are ready.
// After an error, the next call returns the tasks of the failed one, however many it wants.
func (f *Feeder) Fetch(ctx context.Context, completed []string, wanted int) (tasks []FedTask, more bool, err error) {
	q := f.queue
	keys, args := q.completion(completed)
	keys = append(keys, q.stateKey(Pending), q.pausedKey(), f.receipt)
	args = append(args, f.answered+1, f.backFrom, min(wanted, fetchSize), feedBytes,
		time.Now().Add(taskLease).Unix(), int(taskLease.Seconds()))
	answer, err := feedScript.Run(ctx, q.client, keys, args...).StringSlice()
	err = checkAnswer(err, len(answer)%3 == 1)
	if f.failed = err != nil; f.failed {
		return nil, false, err
	}
	f.backFrom = 0
	if len(answer) > 1 {
		f.answered++
	}
	for i, values := range slices.Collect(slices.Chunk(answer[1:], 3)) {
		if values[1] != "" { // otherwise Redis has evicted the task, or it is no longer active
			tasks = append(tasks, FedTask{ID: values[0], Encoded: values[1], HasRow: values[2] != "", place: i + 1})
		}
	}
	return tasks, answer[0] != "0", nil
}

// GiveBack returns the end of the last fetch to the head of the queue, along with any tasks of a failed fetch. It sends
// nothing if there are none. After an error, the next request tries again.
func (f *Feeder) GiveBack(ctx context.Context, rest []FedTask) (err error) {
	for err == nil && (len(rest) > 0 || f.failed) {
		if len(rest) > 0 {
			f.backFrom = rest[0].place
		}
		rest, _, err = f.Fetch(ctx, nil, 0)
	}
	return err
}

// Complete deletes active copies that have neither Unique nor a Retention, and counts them as processed. It leaves a plain
// task that has taken over the id, as can happen before a request is repeated.
func (q Queue) Complete(ctx context.Context, ids []string) error {
	keys, args := q.completion(ids)
	return completeScript.Run(ctx, q.client, keys, args...).Err()
}

// completion returns the keys and arguments of completeLua.
func (q Queue) completion(ids []string) (keys []string, args []any) {
	args = []any{q.taskPrefix(), len(ids)}
	for _, id := range ids {
		args = append(args, id)
	}
	return []string{q.stateKey(Active), q.leaseKey(), q.processedKey(), q.processedOnKey(time.Now())}, args
}

var completeLua = `
local active, lease, total, today = unpack(KEYS)
local prefix, processed = ARGV[1], 0
for i = 3, 2 + tonumber(ARGV[2]) do
	if redis.call("HEXISTS", prefix .. ARGV[i], "` + sentField + `") == 1 and redis.call("LREM", active, -1, ARGV[i]) == 1 then
		redis.call("ZREM", lease, ARGV[i])
		processed = processed + redis.call("DEL", prefix .. ARGV[i])
	end
end
if processed > 0 then
	redis.call("INCRBY", total, processed)
	if redis.call("INCRBY", today, processed) == processed then
		redis.call("EXPIRE", today, ` + strconv.Itoa(int(counterLasts.Seconds())) + `)
	end
end
`

var completeScript = redis.NewScript(completeLua + `return processed`)

// feedScript returns how many more tasks are ready, and then the id, the encoding and HasRow of each fetched task.
// The receipt expires with the first lease, which is well before Asynq gives those tasks to another server.
var feedScript = redis.NewScript(completeLua + `
local pending, paused, receipt = unpack(KEYS, 5)
local number, backFrom, wanted, room, expiry, receiptLasts = unpack(ARGV, #ARGV - 5)
local last = tonumber(redis.call("LINDEX", receipt, 0) or 0)
local answer = {"0"}
local function add(id, isActive)
	local fields = isActive and redis.call("HMGET", prefix .. id, "msg", "` + sentField + `", "pending_since") or {}
	if fields[1] then
		redis.call("ZADD", lease, expiry, id)
	end
	table.insert(answer, id)
	table.insert(answer, fields[1] or "")
	table.insert(answer, fields[2] and fields[3] or "")
	return fields[1]
end

if last >= tonumber(number) then
	for _, id in ipairs(redis.call("LRANGE", receipt, 1, -1)) do
		add(id, redis.call("ZSCORE", lease, id))
	end
	answer[1] = "1"
	return answer
end

if backFrom ~= "0" and last == tonumber(number) - 1 then
	local ids = redis.call("LRANGE", receipt, backFrom, -1)
	redis.call("LTRIM", receipt, 0, tonumber(backFrom) - 1)
	for i = #ids, 1, -1 do
		if redis.call("LREM", active, 1, ids[i]) == 1 then
			redis.call("ZREM", lease, ids[i])
			redis.call("RPUSH", pending, ids[i])
			redis.call("HSET", prefix .. ids[i], "state", "pending")
		end
	end
end

local ready, ids, bytes = redis.call("LLEN", pending), {}, 0
if ready == 0 or wanted == "0" or redis.call("EXISTS", paused) == 1 then
	return answer
end
while #ids < math.min(ready, tonumber(wanted)) and bytes < tonumber(room) do
	if #ids > 0 then
		local fields = redis.call("HMGET", prefix .. redis.call("LINDEX", pending, -1), "` + sentField + `", "pending_since")
		if not (fields[1] and fields[2]) then
			break
		end
	end
	local id = redis.call("RPOPLPUSH", pending, active)
	table.insert(ids, id)
	local task = add(id, true)
	if task then
		redis.call("HSET", prefix .. id, "state", "active")
		redis.call("HDEL", prefix .. id, "pending_since")
		bytes = bytes + #task
	else
		redis.call("LREM", active, 1, id)
	end
end
redis.call("DEL", receipt)
redis.call("RPUSH", receipt, number, unpack(ids))
redis.call("EXPIRE", receipt, receiptLasts)
answer[1] = tostring(ready - #ids)
return answer`)
