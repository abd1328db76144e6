package layout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
)

// Asynq's tools delete an archived task without a trace. A missing copy alone does not prove that, because Redis
// can lose its data. So each copy that goes into the archive gets a record in the same Redis. After a loss the record
// is missing too. A record without its copy means a delete, unless Asynq has trimmed the archive.

// The records are a sorted set of task ids with their times in the archive, and a hash (":notes") with their texts.
func (q Queue) recordTimesKey() string { return q.key("waybill:archived") }
func (q Queue) recordTextsKey() string { return q.key("waybill:archived:notes") }

// archiveAge is a day less than the time for which Asynq keeps an archived task.
const archiveAge = 89 * 24 * time.Hour

// ArchiveRecord says that a copy is in the archive.
type ArchiveRecord struct {
	Copy
	ClaimedAt time.Time // of its message
}

const recordFormat = "%d %d event:%s"

func (n ArchiveRecord) text() string {
	return fmt.Sprintf(recordFormat, n.Delivery, n.ClaimedAt.UnixMicro(), n.Event)
}

// AddArchiveRecord adds the record only if the copy is in the archive. It returns the state of the copy, or "" if that
// is gone or replaced. It keeps no more records than the archive can have tasks.
func (q Queue) AddArchiveRecord(ctx context.Context, n ArchiveRecord) (State, error) {
	keys := []string{q.recordTimesKey(), q.recordTextsKey(), q.stateKey(Archived), q.taskKey(n.ID)}
	state, err := addRecordScript.Run(ctx, q.client, keys, n.ID, n.ClaimedAt.UnixMicro(), n.text(), ArchiveSize).Text()
	return State(state), err
}

var addRecordScript = redis.NewScript(`
local recordTimes, records, archive, key = unpack(KEYS)
local id, claimedAt, text, size = unpack(ARGV)
local task, state = unpack(redis.call("HMGET", key, "msg", "state"))
if not task or not string.find(task, claimedAt, 1, true) then
	return ""
end
local at = redis.call("ZSCORE", archive, id)
if not at then
	return state
end
redis.call("ZADD", recordTimes, at, id)
redis.call("HSET", records, id, text)
for _, old in ipairs(redis.call("ZRANGE", recordTimes, 0, -size - 1)) do
	redis.call("ZREM", recordTimes, old)
	redis.call("HDEL", records, old)
end
return state`)

// RemoveArchiveRecords leaves the records that newer ones have replaced.
func (q Queue) RemoveArchiveRecords(ctx context.Context, records ...ArchiveRecord) error {
	if len(records) == 0 {
		return nil
	}
	var args []any
	for _, n := range records {
		args = append(args, n.ID, n.text())
	}
	return removeRecordsScript.Run(ctx, q.client, []string{q.recordTimesKey(), q.recordTextsKey()}, args...).Err()
}

var removeRecordsScript = redis.NewScript(`
local recordTimes, records = unpack(KEYS)
for i = 1, #ARGV, 2 do
	if redis.call("HGET", records, ARGV[i]) == ARGV[i + 1] then
		redis.call("ZREM", recordTimes, ARGV[i])
		redis.call("HDEL", records, ARGV[i])
	end
end
return 0`)

// CountArchiveRecords returns the number of records.
func (q Queue) CountArchiveRecords(ctx context.Context) (int, error) {
	n, err := q.client.ZCard(ctx, q.recordTimesKey()).Result()
	return int(n), err
}

// Deleted returns the records of the copies that Asynq's tools have deleted. It removes the records of those that
// Asynq can have trimmed: the very old ones, and the oldest ones of an archive that is nearly full.
func (q Queue) Deleted(ctx context.Context, now time.Time) (deleted []ArchiveRecord, err error) {
	const nearlyFull = ArchiveSize * 9 / 10
	keys := []string{q.recordTimesKey(), q.recordTextsKey(), q.stateKey(Archived)}
	args := []any{q.taskPrefix(), now.Add(-archiveAge).Unix(), nearlyFull}
	answer, err := deletedScript.Run(ctx, q.client, keys, args...).StringSlice()
	if err := checkAnswer(err, len(answer)%2 == 0); err != nil {
		return nil, err
	}
	for pair := range slices.Chunk(answer, 2) {
		n := ArchiveRecord{Copy: Copy{ID: pair[0]}}
		var claimedAt int64
		if _, err := fmt.Sscanf(pair[1], recordFormat, &n.Delivery, &claimedAt, &n.Event); err == nil {
			n.ClaimedAt = time.UnixMicro(claimedAt).UTC()
			deleted = append(deleted, n)
		}
	}
	return deleted, nil
}

// deletedScript returns an id and a text for each record. An operator has run a copy that exists outside the archive.
var deletedScript = redis.NewScript(`
local recordTimes, records, archive = unpack(KEYS)
local taskPrefix, trimmedUntil, nearlyFull = ARGV[1], tonumber(ARGV[2]), tonumber(ARGV[3])
if redis.call("ZCARD", archive) >= nearlyFull then
	trimmedUntil = math.max(trimmedUntil, tonumber(redis.call("ZRANGE", archive, 0, 0, "WITHSCORES")[2]))
end
local deleted = {}
local outside = redis.call("ZDIFF", 2, recordTimes, archive, "WITHSCORES")
for i = 1, #outside, 2 do
	local id, at = outside[i], tonumber(outside[i + 1])
	if at <= trimmedUntil then
		redis.call("ZREM", recordTimes, id)
		redis.call("HDEL", records, id)
	elseif redis.call("EXISTS", taskPrefix .. id) == 0 then
		table.insert(deleted, id)
		table.insert(deleted, redis.call("HGET", records, id) or "")
	end
end
return deleted`)
