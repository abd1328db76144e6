package asynq

import (
	"context"
	"log/slog"
	"strings"

	"github.com/redis/go-redis/v9"
)

// A lane's queue can have tasks of other programs. Asynq's servers fetch tasks of all types, and
// cannot put one back. So the scripts of this file select tasks inside Redis.

// format1Type is the type of the messages that format 1 can have left in the queue.
const format1Type = "waybill.deliver.v1"

// foreignFunction reads the type of a task, which is the first field of its encoding.
const foreignFunction = `
local function has(task, name)
	return string.sub(task, 1, #name + 2) == "\10" .. string.char(#name) .. name
end
local function foreign(key)
	local task = redis.call("HGET", key, "msg")
	return task and not has(task, "` + taskType + `") and not has(task, "` + format1Type + `")
end
`

// fetchScript follows Asynq's script, which it calls as dequeue. It first moves the oldest message
// ahead of foreign tasks. It examines up to 1,000 tasks after the last one that was skipped.
const fetchScript = `
local pending, prefix, skipped = KEYS[1], ARGV[2], ARGV[3]
local first = redis.call("LINDEX", pending, -1)
if not first or not foreign(prefix .. first) then
	return {dequeue() or "", ""}
end
local position = skipped ~= "" and redis.call("LPOS", pending, skipped) or redis.call("LLEN", pending)
local ids = position > 0 and redis.call("LRANGE", pending, math.max(0, position - 1000), position - 1) or {}
for i = #ids, 1, -1 do
	if not foreign(prefix .. ids[i]) then
		redis.call("LREM", pending, 1, ids[i])
		redis.call("RPUSH", pending, ids[i])
		return {dequeue() or "", skipped}
	end
	skipped = ids[i]
end
return {"", skipped}
`

const foreignWarning = "foreign messages stay in the lane's queue: give the lane its own queue"

// ownTasksClient is a connection with which one Asynq server fetches only Waybill's tasks. A
// server fetches in one goroutine, so the fields need no lock.
type ownTasksClient struct {
	redis.UniversalClient
	log     *slog.Logger
	script  *redis.Script
	skipped string // id of the last foreign task
}

// isFetch recognizes the call of Asynq's script that fetches a task.
func isFetch(keys []string, args []any) bool {
	return len(keys) == 4 && len(args) == 2 && strings.HasSuffix(keys[0], ":pending") && strings.HasSuffix(keys[1], ":paused")
}

// EvalSha makes Asynq call Eval for a fetch, with the source of its script.
func (c *ownTasksClient) EvalSha(ctx context.Context, sha string, keys []string, args ...any) *redis.Cmd {
	if isFetch(keys, args) {
		return redis.NewCmdResult(nil, noScript{})
	}
	return c.UniversalClient.EvalSha(ctx, sha, keys, args...)
}

func (c *ownTasksClient) Eval(ctx context.Context, source string, keys []string, args ...any) *redis.Cmd {
	if !isFetch(keys, args) {
		return c.UniversalClient.Eval(ctx, source, keys, args...)
	}
	if c.script == nil {
		c.script = redis.NewScript(luaFunction("dequeue", source) + foreignFunction + fetchScript)
	}
	answer, err := c.script.Run(ctx, c.UniversalClient, keys, args[0], args[1], c.skipped).StringSlice()
	if err != nil {
		return redis.NewCmdResult(nil, err)
	}
	task, skipped := answer[0], answer[1]
	if c.skipped = skipped; skipped != "" {
		c.log.Warn(foreignWarning, "task_id", skipped)
	}
	if task == "" {
		return redis.NewCmdResult(nil, redis.Nil)
	}
	return redis.NewCmdResult(task, nil)
}

// luaFunction makes one of Asynq's scripts a function that another script can call.
func luaFunction(name, source string) string {
	return "local function " + name + "()\n" + source + "\nend\n"
}

// Asynq keeps about 10,000 archived tasks at most.
var deleteArchivedScript = redis.NewScript(foreignFunction + `
local deleted = 0
for _, id in ipairs(redis.call("ZRANGE", KEYS[1], 0, -1)) do
	if not foreign(ARGV[1] .. id) then
		redis.call("DEL", ARGV[1] .. id)
		deleted = deleted + redis.call("ZREM", KEYS[1], id)
	end
end
return deleted`)

var isForeignScript = redis.NewScript(foreignFunction + `return foreign(KEYS[1]) and 1 or 0`)
