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

// RemoveArchived deletes the archived copies that have the ID and the Event of one of copies. It ignores Delivery.
func (q Queue) RemoveArchived(ctx context.Context, copies []Copy) error {
	var ids []string
	for _, c := range copies {
		ids = append(ids, c.ID)
	}
	entries, err := q.Entries(ctx, ids...)
	if err != nil {
		return err
	}
	var found []Copy
	for i, e := range entries {
		if e.State == Archived && e.Event == copies[i].Event {
			found = append(found, Copy{ID: e.ID, Delivery: e.Delivery, Event: e.Event})
		}
	}
	return q.RemoveCopies(ctx, found)
}

// ArchiveWatch looks for deleted copies. A comparison of the records with the archive takes longer the more tasks
// there are. So it first reads a summary at a fixed cost, and compares only after that has changed. It then compares
// in two looks, because Asynq's times are whole seconds: a task that is archived just after the first look need
// not become the newest one, and could hide a delete from the next summary.
type ArchiveWatch struct {
	queue   Queue
	last    [2]archiveSummary // of the last two looks
	outside bool              // a copy with a record is outside the archive, where an operator can delete it too
}

type archiveSummary struct {
	records, archived int64
	newest            redis.Z // changes if a delete and a new task leave the same size
	pending           int64   // only while a copy is outside
}

// WatchArchive returns a watch that has not looked yet.
func (q Queue) WatchArchive() *ArchiveWatch { return &ArchiveWatch{queue: q} }

// Reset makes the next two looks compare.
func (w *ArchiveWatch) Reset() { w.last = [2]archiveSummary{} }

func (w *ArchiveWatch) summary(ctx context.Context) (s archiveSummary, err error) {
	q := w.queue
	pipe := q.client.Pipeline()
	records, archived := pipe.ZCard(ctx, q.recordTimesKey()), pipe.ZCard(ctx, q.stateKey(Archived))
	newest := pipe.ZRangeWithScores(ctx, q.stateKey(Archived), -1, -1)
	pending := &redis.IntCmd{}
	if w.outside {
		pending = pipe.LLen(ctx, q.stateKey(Pending))
	}
	_, err = pipe.Exec(ctx)
	s = archiveSummary{records: records.Val(), archived: archived.Val(), pending: pending.Val()}
	if len(newest.Val()) > 0 {
		s.newest = newest.Val()[0]
	}
	return s, err
}

// Deleted returns the records of the copies that Asynq's tools have deleted, or none if the archive has not changed.
// It removes the records of those that Asynq can have trimmed: the very old ones, and the oldest ones of an archive
// that is nearly full.
func (w *ArchiveWatch) Deleted(ctx context.Context, now time.Time) (deleted []ArchiveRecord, err error) {
	summary, err := w.summary(ctx)
	if err != nil || summary.records == 0 {
		w.Reset()
		return nil, err
	}
	if w.last == [2]archiveSummary{summary, summary} {
		return nil, nil
	}
	const nearlyFull = ArchiveSize * 9 / 10
	q := w.queue
	keys := []string{q.recordTimesKey(), q.recordTextsKey(), q.stateKey(Archived)}
	args := []any{q.taskPrefix(), now.Add(-archiveAge).Unix(), nearlyFull}
	answer, err := deletedScript.Run(ctx, q.client, keys, args...).StringSlice()
	if err := checkAnswer(err, len(answer)%2 == 1); err != nil {
		return nil, err
	}
	w.last, w.outside = [2]archiveSummary{w.last[1], summary}, answer[0] != ""
	for pair := range slices.Chunk(answer[1:], 2) {
		n := ArchiveRecord{Copy: Copy{ID: pair[0]}}
		var claimedAt int64
		if _, err := fmt.Sscanf(pair[1], recordFormat, &n.Delivery, &claimedAt, &n.Event); err == nil {
			n.ClaimedAt = time.UnixMicro(claimedAt).UTC()
			deleted = append(deleted, n)
		}
	}
	return deleted, nil
}

// deletedScript first returns the id of any copy that exists outside the archive because an operator has run it, or "".
// An id and a text follow for each record of a deleted copy.
var deletedScript = redis.NewScript(`
local recordTimes, records, archive = unpack(KEYS)
local taskPrefix, trimmedUntil, nearlyFull = ARGV[1], tonumber(ARGV[2]), tonumber(ARGV[3])
if redis.call("ZCARD", archive) >= nearlyFull then
	trimmedUntil = math.max(trimmedUntil, tonumber(redis.call("ZRANGE", archive, 0, 0, "WITHSCORES")[2]))
end
local deleted = {""}
local outside = redis.call("ZDIFF", 2, recordTimes, archive, "WITHSCORES")
for i = 1, #outside, 2 do
	local id, at = outside[i], tonumber(outside[i + 1])
	if at <= trimmedUntil then
		redis.call("ZREM", recordTimes, id)
		redis.call("HDEL", records, id)
	elseif redis.call("EXISTS", taskPrefix .. id) == 0 then
		table.insert(deleted, id)
		table.insert(deleted, redis.call("HGET", records, id) or "")
	else
		deleted[1] = id
	end
end
return deleted`)
