package layout

import (
	"context"

	"github.com/redis/go-redis/v9"
)

// Asynq counts a copy as processed even if the Outbox has skipped it, which would make a queue's share of failures look
// smaller than it is. Waybill can't simply take one off that total, because Asynq counts a moment later, and Prometheus
// takes any fall of a counter for a restart. So a hash has the number of skipped copies, and the corrected total from
// before the latest one. Readers never report less than that.

func (q Queue) skippedKey() string { return q.key("waybill:skipped") }

// processedLua sets the variables processed, skipped and total. It starts again if someone has reset Asynq's counter.
// A read-only user can't delete the old numbers, so pcall ignores that error, and leaves them to the next caller who can.
const processedLua = `
local processed = tonumber(redis.call("GET", KEYS[1])) or 0
local stored = redis.call("HMGET", KEYS[2], "copies", "floor", "processed")
local skipped, floor = tonumber(stored[1]) or 0, tonumber(stored[2]) or 0
if processed < (tonumber(stored[3]) or 0) then
	skipped, floor = 0, 0
	redis.pcall("DEL", KEYS[2])
end
local total = math.max(processed - skipped, floor)
`

// ProcessedTotal returns Asynq's total of processed tasks without the skipped copies.
func (q Queue) ProcessedTotal(ctx context.Context) (int, error) {
	return processedTotalScript.Run(ctx, q.client, []string{q.processedKey(), q.skippedKey()}).Int()
}

var processedTotalScript = redis.NewScript(processedLua + `return total`)

// CountSkipped leaves the copy of a claim out of ProcessedTotal. It does nothing unless that copy is still active, because
// Asynq won't count it then.
func (q Queue) CountSkipped(ctx context.Context, id, claimedAt string) error {
	return countSkippedScript.Run(ctx, q.client, []string{q.processedKey(), q.skippedKey(), q.taskKey(id)}, claimedAt).Err()
}

var countSkippedScript = redis.NewScript(processedLua + `
local state, task = unpack(redis.call("HMGET", KEYS[3], "state", "msg"))
if state == "active" and string.find(task or "", ARGV[1], 1, true) then
	redis.call("HSET", KEYS[2], "copies", skipped + 1, "floor", total, "processed", processed)
end
return 0
`)
