package asynq

import (
	"context"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
)

// stripped is the delivery of a copy that has lost its headers. Asynq before 0.26 knows no headers, and
// writes a task without them when it retries, archives or retains it. Only sentField remains.
const stripped = "-1"

// originLua distinguishes the copies of recorded tasks from plain tasks. origin returns the delivery and
// the event of a copy, and empty texts for any other key. plain reports whether a plain task has the key.
const originLua = headersLua + `
local function origin(key)
	local task, marked = unpack(redis.call("HMGET", key, "msg", "` + sentField + `"))
	if not task or not marked and not string.find(task, "` + idHeader + `", 1, true) then
		return "", ""
	end
	local header = headers(task)
	local delivery = header["` + idHeader + `"]
	local at, event = string.match(header["` + stampHeader + `"] or "", "^(%d+) %S+ %S+ (%S+)")
	if header["` + atHeader + `"] and at ~= header["` + atHeader + `"] then
		return delivery or "", "" -- release 0.2.0 sends no stamp
	elseif marked then
		return delivery or "` + stripped + `", event or ""
	end
	return "", "" -- the headers were copied
end
local function plain(key)
	return redis.call("HEXISTS", key, "msg") == 1 and origin(key) == ""
end
`

var isStrippedScript = redis.NewScript(originLua + `return origin(KEYS[1]) == "` + stripped + `" and 1 or 0`)

// isStrippedRetry reports whether Asynq retries a copy that has lost its headers. It would run as a plain
// task, and again when a relay sends it. Only the retries of tasks without headers cost a request.
func (o *Outbox) isStrippedRetry(ctx context.Context, task *asynq.Task) bool {
	retried, _ := asynq.GetRetryCount(ctx)
	queue, _ := asynq.GetQueueName(ctx)
	if retried == 0 || len(task.Headers()) > 0 || o.serverOf(queue) == nil {
		return false
	}
	id, _ := asynq.GetTaskID(ctx)
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	found, _ := isStrippedScript.Run(ctx, o.redis.redis, []string{key(queue, "t:"+id)}).Bool()
	return found
}

// headersLua decodes the headers of a task, which are field 15 of its protoMessage. A search for their
// names would also find them in the payload.
const headersLua = `
local function varint(data, at)
	local value, unit = 0, 1
	while (string.byte(data, at) or 0) >= 128 do
		value, unit, at = value + (string.byte(data, at) - 128) * unit, unit * 128, at + 1
	end
	return value + (string.byte(data, at) or 0) * unit, at + 1
end
local function field(data, at)
	local tag, after = varint(data, at)
	local size, first = varint(data, after)
	if tag % 8 ~= 2 then
		size = 0
	end
	return math.floor(tag / 8), first, first + size
end
local function headers(task)
	local found, at = {}, 1
	while at <= #task do
		local number, entry, after = field(task, at)
		if number == 15 then
			local _, name, middle = field(task, entry)
			local _, value = field(task, middle)
			found[string.sub(task, name, middle - 1)] = string.sub(task, value, after - 1)
		end
		at = after
	end
	return found
end
`
