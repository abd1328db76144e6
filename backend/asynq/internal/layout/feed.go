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
// if it never started. So a task without a row is fetched alone, and a server never has more of them at risk than with its
// own script. Only copies that have a pending_since are fetched together. Asynq's tools don't set that field, so it rules
// out the copies that an operator has run again, whose rows have finished or are gone.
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

// Fetch completes tasks as Queue.Complete does, and then fetches up to wanted tasks. It reports whether more may be ready.
// After an error, the next call returns the tasks of the failed one, however many it wants.
func (f *Feeder) Fetch(ctx context.Context, completed []string, wanted int) (tasks []FedTask, more bool, err error) {
	q := f.queue
	keys, args := q.completion(completed, []string{q.stateKey(Pending), q.pausedKey(), f.receipt},
		f.answered+1, f.backFrom, min(wanted, fetchSize), time.Now().Add(taskLease).Unix())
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
	keys, args := q.completion(ids, nil)
	return completeScript.Run(ctx, q.client, keys, args...).Err()
}

// completion returns the keys and arguments of a script that begins with completeLua.
func (q Queue) completion(ids []string, ownKeys []string, ownArgs ...any) (keys []string, args []any) {
	keys = append([]string{q.stateKey(Active), q.leaseKey()}, ownKeys...)
	if len(ids) > 0 {
		keys = append(keys, q.processedKey(), q.processedOnKey(time.Now()))
	}
	args = []any{q.taskPrefix(), len(ids)}
	for _, id := range ids {
		args = append(args, id)
	}
	return keys, append(args, ownArgs...)
}

var completeLua = `
local active, lease, prefix, processed = KEYS[1], KEYS[2], ARGV[1], 0
for i = 3, 2 + tonumber(ARGV[2]) do
	local id = ARGV[i]
	if redis.call("HGET", prefix .. id, "` + sentField + `") and redis.call("LREM", active, "-1", id) == 1 then
		redis.call("ZREM", lease, id)
		processed = processed + redis.call("DEL", prefix .. id)
	end
end
if processed > 0 then
	local total, today = unpack(KEYS, #KEYS - 1)
	redis.call("INCRBY", total, processed)
	if redis.call("INCRBY", today, processed) == processed then
		redis.call("EXPIRE", today, ` + strconv.Itoa(int(counterLasts.Seconds())) + `)
	end
end
`

var completeScript = redis.NewScript(completeLua + `return processed`)

// feedScript returns "0" if the queue has no more tasks, and then the id, the encoding and HasRow of each fetched task.
// A backlog of plain tasks costs a call for each task, so that path only has one command more than Asynq's own script.
//
// The receipt is the number of a fetch, a space, and its ids in JSON. It expires with the first lease, which is well before
// Asynq gives those tasks to another server.
var feedScript = redis.NewScript(completeLua + `
local pending, pausedKey, receiptKey = KEYS[3], KEYS[4], KEYS[5]
local number, backFrom, wanted, expiry = unpack(ARGV, #ARGV - 3)
local state = redis.call("MGET", pausedKey, receiptKey)
local last, lastIDs = string.match(state[2] or "0 []", "^(%d+) (.*)")
local answer = {"1"}

if tonumber(last) >= tonumber(number) then
	for _, id in ipairs(cjson.decode(lastIDs)) do
		local task = redis.call("ZSCORE", lease, id) and redis.call("HGET", prefix .. id, "msg")
		if task then
			redis.call("ZADD", lease, expiry, id)
		end
		local n = #answer
		answer[n + 1], answer[n + 2], answer[n + 3] = id, task or "", ""
	end
	return answer
end

if backFrom ~= "0" and tonumber(last) == tonumber(number) - 1 then
	local ids = cjson.decode(lastIDs)
	redis.call("SETEX", receiptKey, "` + receiptSeconds + `", last .. " []")
	for i = #ids, tonumber(backFrom), -1 do
		if redis.call("LREM", active, 1, ids[i]) == 1 then
			redis.call("ZREM", lease, ids[i])
			redis.call("RPUSH", pending, ids[i])
			redis.call("HSET", prefix .. ids[i], "state", "pending")
		end
	end
end

local id = wanted ~= "0" and not state[1] and redis.call("RPOPLPUSH", pending, active)
if not id then
	return {"0"}
end
local ids, bytes = {}, 0
repeat
	local key = prefix .. id
	local fields = redis.call("HMGET", key, "msg", "` + sentField + `", "pending_since")
	local task, hasRow = fields[1], fields[1] and fields[2] and fields[3]
	if #ids > 0 then -- this one is still pending
		if not hasRow then
			break
		end
		redis.call("RPOPLPUSH", pending, active)
	end
	if task then
		redis.call("HSET", key, "state", "active")
		redis.call("HDEL", key, "pending_since")
		redis.call("ZADD", lease, expiry, id)
	else
		redis.call("LREM", active, 1, id)
	end
	ids[#ids + 1] = id
	local n = #answer
	answer[n + 1], answer[n + 2], answer[n + 3] = id, task or "", hasRow and "1" or ""
	if not hasRow then
		break
	end
	id, bytes = redis.call("LINDEX", pending, "-1"), bytes + #task
until not id or #ids == tonumber(wanted) or bytes >= ` + strconv.Itoa(feedBytes) + `
redis.call("SETEX", receiptKey, "` + receiptSeconds + `", number .. " " .. cjson.encode(ids))
answer[1] = id and "1" or "0"
return answer`)

var receiptSeconds = strconv.Itoa(int(taskLease.Seconds()))
