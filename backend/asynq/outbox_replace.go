package asynq

import (
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
)

// replaceScript wraps Asynq's own script. It first deletes an earlier copy of the task: one that
// waits for a retry, was archived, or belongs to a worker that has lost its claim. Asynq would
// refuse the new copy, because both have the same id. It also takes Asynq's lock for Unique, unless
// a plain task has it. The new copy keeps the result of earlier attempts.
const replaceScript = `
if not KEYS[10] and redis.call("EXISTS", KEYS[9]) == 0 and enqueue() == 1 then
	return redis.call("HSET", KEYS[1], "` + sentField + `", 1) -- the first copy needs nothing else
end` + originLua + `
local stamp, event, patient, ttl, tasks, now = unpack(ARGV, #ARGV - 5)
local earlier = redis.call("HGET", KEYS[1], "msg") or ""
if plain(KEYS[1]) then
	return redis.error_reply("CONFLICT another task has the same id")
end
local held = tonumber(redis.call("ZSCORE", KEYS[4], ARGV[2]) or 0) > tonumber(now)
if string.find(earlier, stamp, 1, true) and (held or redis.call("LPOS", KEYS[2], ARGV[2], "RANK", -1)) then
	return 0 -- the same message is not lost: a server has it, or it is pending
end
if patient == "1" and redis.call("HGET", KEYS[1], "state") == "active" then
	return redis.error_reply("` + stillActive + `")
end
if held and redis.call("HGET", KEYS[1], "` + sentField + `") == "` + retryMark + `" then
	return 0 -- a server still ends the failed attempt, so this message is sent again like a lost one
end
local result = redis.call("HGET", KEYS[1], "result")
if not result or not string.find(earlier, event, 1, true) then
	result = redis.call("GET", KEYS[9])
end
if redis.call("DEL", KEYS[1]) == 1 then
	redis.call("LREM", KEYS[2], -1, ARGV[2])
	redis.call("LREM", KEYS[3], -1, ARGV[2])
	for i = 4, 8 do
		redis.call("ZREM", KEYS[i], ARGV[2])
	end
end
local answer = enqueue()
redis.call("HSET", KEYS[1], "` + sentField + `", 1)
if result then
	redis.call("HSET", KEYS[1], "result", result)
	redis.call("DEL", KEYS[9])
end
if KEYS[10] then
	local holder = redis.call("GET", KEYS[10])
	if not holder or not plain(tasks .. holder) then
		redis.call("SET", KEYS[10], ARGV[2], "PX", ttl)
	end
	redis.call("HSET", KEYS[1], "unique_key", KEYS[10])
end
return answer
`

// A row can be due again before Asynq has finished its earlier copy. Asynq finishes a task by its
// id, and would overwrite or delete the new copy. So a relay waits, but not for a killed server.
const (
	stillActive    = "ACTIVE an earlier copy is active"
	activePatience = time.Second
	activeGap      = 10 * time.Millisecond
)

// removeActive returns the messages that were rejected because of an active copy.
func removeActive(result *backend.EnqueueError) (active []waybill.Message) {
	result.Rejected = slices.DeleteFunc(result.Rejected, func(r backend.Rejection) bool {
		if !strings.Contains(r.Err.Error(), stillActive) {
			return false
		}
		active = append(active, r.Message)
		return true
	})
	return active
}

// replacing adds the script to Asynq's command, whose first keys and arguments checkCapture
// has checked.
func (c command) replacing(queue string, s stamp, r *recorded, patient bool) command {
	c.wrapper = replaceScript
	for _, name := range []string{"active", "lease", "scheduled", "retry", "archived", "completed", keptResult + s.event} {
		c.keys = append(c.keys, key(queue, name))
	}
	ttl := time.Until(r.UniqueUntil).Milliseconds()
	if ttl > 0 {
		c.keys, c.args[0] = append(c.keys, r.Lock), []byte(protoMessage(c.args[0].([]byte)).text(lockField, r.Lock))
	}
	c.args = append(c.args, s.String(), s.event, patient, ttl, key(queue, "t:"), time.Now().Unix())
	return c
}

// lockField is TaskMessage.unique_key, the lock that Asynq deletes when the task has succeeded.
const lockField = 10
