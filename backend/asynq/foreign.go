package asynq

import "github.com/redis/go-redis/v9"

// A lane's queue can have tasks of other programs. Scripts recognize them inside Redis, so they
// never leave the queue.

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

const foreignWarning = "foreign messages stay in the lane's queue: give the lane its own queue"

// luaFunction makes one of Asynq's scripts a function that another script can call.
func luaFunction(name, source string) string {
	return "local function " + name + "()\n" + source + "\nend\n"
}

var isForeignScript = redis.NewScript(foreignFunction + `return foreign(KEYS[1]) and 1 or 0`)
