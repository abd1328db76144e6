package layout

import (
	"context"
	"errors"
	"math"
	"strconv"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
	"google.golang.org/protobuf/encoding/protowire"
)

// scanSize limits the tasks that one round trip looks at, because Redis does nothing else while a script runs.
const scanSize = 12_000

// PlainEntries returns the first n plain tasks of a state in Asynq's order, among its first depth tasks. It also
// returns how many tasks it has looked at. The copies are skipped inside Redis. A list can move between two calls of
// the script, so in a long list a task can be missed or returned twice.
func (q Queue) PlainEntries(ctx context.Context, state State, n, depth int) (entries []Entry, seen int, err error) {
	for more := true; more && len(entries) < n && seen < depth; {
		args := []any{q.taskPrefix(), state.inList(), n - len(entries), seen, min(depth, seen+scanSize)}
		answer, err := plainScript.Run(ctx, q.client, []string{q.stateKey(state)}, args...).StringSlice()
		if err := checkAnswer(err, len(answer) >= 2 && len(answer)%2 == 0); err != nil {
			return nil, 0, err
		}
		seen, _ = strconv.Atoi(answer[0])
		more = answer[1] != ""
		for values := answer[2:]; len(values) > 0; values = values[2:] {
			number, _ := strconv.ParseInt(values[1], 10, 64)
			at := time.Unix(number, 0)
			if state.inList() {
				at = time.Unix(0, number)
			}
			entries = append(entries, Entry{ID: values[0], State: state, At: at})
		}
	}
	return entries, seen, nil
}

// DepthOf returns how many tasks of a state to look at, so as to see all those up to a time. Only sorted sets limit that.
func (q Queue) DepthOf(ctx context.Context, state State, at time.Time) (int, error) {
	if state.inList() {
		return math.MaxInt32, nil
	}
	n, err := q.client.ZCount(ctx, q.stateKey(state), "-inf", strconv.FormatInt(at.Unix(), 10)).Result()
	return int(n), err
}

// plainScript returns the position that it has reached, "" if that is the end, and the id and the time of each plain
// task. It also stops after 16 MB of tasks, because it has to read them to recognize the copies of release 0.2.0.
var plainScript = redis.NewScript(originLua + `
local list, prefix, inList = KEYS[1], ARGV[1], ARGV[2] == "1"
local wanted, at, last = tonumber(ARGV[3]), tonumber(ARGV[4]), tonumber(ARGV[5])
local found, bytes, more = {"", ""}, 0, "more"
while more ~= "" and wanted > 0 and at < last and bytes < 2^24 do
	local size = math.min(100, last - at)
	local ids = inList and redis.call("LRANGE", list, -at - size, -at - 1) or redis.call("ZRANGE", list, at, at + size - 1)
	for n = 1, #ids do
		local id = ids[inList and #ids + 1 - n or n]
		local key = prefix .. id
		if wanted > 0 and redis.call("HEXISTS", key, "` + sentField + `") == 0 then
			local task, since = unpack(redis.call("HMGET", key, "msg", "pending_since"))
			bytes = bytes + #(task or "")
			local mayBeCopy = task and string.find(task, "` + DeliveryHeader + `", 1, true)
			local isCopy = mayBeCopy and origin(key) ~= ""
			if task and not isCopy then
				found[#found + 1] = id
				found[#found + 1] = inList and (since or "") or redis.call("ZSCORE", list, id)
				wanted = wanted - 1
			end
		end
	end
	at = at + #ids
	if #ids < size then
		more = ""
	end
end
found[1], found[2] = tostring(at), more
return found`)

// Tasks describes those of the tasks that are in a state, by id, with one round trip. Asynq's Inspector needs two for
// each task, or a range of a list, which would include the copies. Like its lists, Tasks leaves out a damaged task.
func (q Queue) Tasks(ctx context.Context, state asynq.TaskState, ids []string) (map[string]*asynq.TaskInfo, error) {
	pipe := q.client.Pipeline()
	hashes := make([]*redis.SliceCmd, len(ids))
	scores := make([]*redis.FloatCmd, len(ids))
	for i, id := range ids {
		hashes[i] = pipe.HMGet(ctx, q.taskKey(id), "state", "msg", "result")
		switch state {
		case asynq.TaskStateActive:
			scores[i] = pipe.ZScore(ctx, q.leaseKey(), id)
		case asynq.TaskStateScheduled, asynq.TaskStateRetry:
			scores[i] = pipe.ZScore(ctx, q.stateKey(State(state.String())), id)
		}
	}
	if _, err := pipe.Exec(ctx); err != nil && !errors.Is(err, redis.Nil) {
		return nil, err
	}
	now := time.Now().Unix()
	tasks := make(map[string]*asynq.TaskInfo, len(ids))
	for i, id := range ids {
		fields, err := hashes[i].Result()
		if err := checkAnswer(err, len(fields) == 3); err != nil {
			return nil, err
		}
		task := encoded(bytesOf(fields[1])).taskInfo()
		if task == nil || fields[0] != state.String() {
			continue
		}
		task.Queue, task.State = q.name, state
		task.Result = bytesOf(fields[2])
		switch state {
		case asynq.TaskStatePending:
			task.NextProcessAt = timeOf(now)
		case asynq.TaskStateActive:
			task.IsOrphaned = scores[i].Err() == nil && int64(scores[i].Val()) <= now
		case asynq.TaskStateScheduled, asynq.TaskStateRetry:
			task.NextProcessAt = timeOf(int64(scores[i].Val()))
		}
		tasks[id] = task
	}
	return tasks, nil
}

// taskInfo returns what the encoding of a task says about it, or nil if it is damaged.
func (m encoded) taskInfo() *asynq.TaskInfo {
	var texts [taskHeaders][]byte
	var numbers [taskHeaders]int64
	var headers map[string]string
	for len(m) > 0 {
		number, kind, size := protowire.ConsumeField(m)
		if size < 0 {
			return nil
		}
		switch {
		case number == taskHeaders:
			if headers == nil {
				headers = map[string]string{}
			}
			entry := encoded(m.field(number))
			headers[string(entry.field(entryKey))] = string(entry.field(entryValue))
		case number < taskHeaders && kind == protowire.BytesType:
			texts[number] = m.field(number)
		case number < taskHeaders && kind == protowire.VarintType:
			value, _ := protowire.ConsumeVarint(m[protowire.SizeTag(number):])
			numbers[number] = int64(value)
		}
		m = m[size:]
	}
	return &asynq.TaskInfo{
		ID: string(texts[taskID]), Type: string(texts[taskType]), Payload: texts[taskPayload], Headers: headers,
		MaxRetry: int(numbers[taskMaxRetry]), Retried: int(numbers[taskRetried]), Group: string(texts[taskGroup]),
		Timeout: time.Duration(numbers[taskTimeout]) * time.Second, Deadline: timeOf(numbers[taskDeadline]),
		LastErr: string(texts[taskError]), LastFailedAt: timeOf(numbers[taskFailedAt]),
		Retention: time.Duration(numbers[taskRetention]) * time.Second, CompletedAt: timeOf(numbers[taskCompletedAt]),
	}
}

// Results returns what the ResultWriter of each task has written, or nil, with one round trip.
func (q Queue) Results(ctx context.Context, ids []string) ([][]byte, error) {
	pipe := q.client.Pipeline()
	hashes := make([]*redis.SliceCmd, len(ids))
	for i, id := range ids {
		hashes[i] = pipe.HMGet(ctx, q.taskKey(id), "result")
	}
	_, err := pipe.Exec(ctx)
	results := make([][]byte, len(ids))
	for i, hash := range hashes {
		if err := checkAnswer(err, len(hash.Val()) == 1); err != nil {
			return nil, err
		}
		results[i] = bytesOf(hash.Val()[0])
	}
	return results, nil
}

// bytesOf returns nil for a field that is empty or missing.
func bytesOf(field any) []byte {
	if text, _ := field.(string); text != "" {
		return []byte(text)
	}
	return nil
}

func timeOf(seconds int64) time.Time {
	if seconds == 0 {
		return time.Time{}
	}
	return time.Unix(seconds, 0)
}
