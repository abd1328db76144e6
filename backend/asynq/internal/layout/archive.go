package layout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
)

// Asynq's tools delete an archived task without a trace. A missing copy alone does not prove that, because Redis
// can lose its data. So each copy that goes into the archive gets a note in the same Redis. After a loss the note
// is missing too. A note without its copy means a delete, unless Asynq has trimmed the archive.

// The notes are a sorted set of task ids with their times in the archive, and a hash with their texts.
func (q Queue) notedKey() string { return q.key("waybill:archived") }
func (q Queue) notesKey() string { return q.key("waybill:archived:notes") }

// archiveAge is a day less than the time for which Asynq keeps an archived task.
const archiveAge = 89 * 24 * time.Hour

// Note says that a copy is in the archive.
type Note struct {
	Copy
	ClaimedAt time.Time // of its message
}

const noteFormat = "%d %d event:%s"

func (n Note) text() string {
	return fmt.Sprintf(noteFormat, n.Delivery, n.ClaimedAt.UnixMicro(), n.Event)
}

// AddNote adds the note only if the copy is in the archive. It returns the state of the copy, or "" if that is
// gone or replaced. It keeps no more notes than the archive can have tasks.
func (q Queue) AddNote(ctx context.Context, n Note) (State, error) {
	keys := []string{q.notedKey(), q.notesKey(), q.stateKey(Archived), q.taskKey(n.ID)}
	state, err := addNoteScript.Run(ctx, q.client, keys, n.ID, n.ClaimedAt.UnixMicro(), n.text(), ArchiveSize).Text()
	return State(state), err
}

var addNoteScript = redis.NewScript(`
local noted, notes, archive, key = unpack(KEYS)
local id, claimedAt, text, size = unpack(ARGV)
local task, state = unpack(redis.call("HMGET", key, "msg", "state"))
if not task or not string.find(task, claimedAt, 1, true) then
	return ""
end
local at = redis.call("ZSCORE", archive, id)
if not at then
	return state
end
redis.call("ZADD", noted, at, id)
redis.call("HSET", notes, id, text)
for _, old in ipairs(redis.call("ZRANGE", noted, 0, -size - 1)) do
	redis.call("ZREM", noted, old)
	redis.call("HDEL", notes, old)
end
return state`)

// RemoveNotes leaves the notes that newer ones have replaced.
func (q Queue) RemoveNotes(ctx context.Context, notes ...Note) error {
	if len(notes) == 0 {
		return nil
	}
	var args []any
	for _, n := range notes {
		args = append(args, n.ID, n.text())
	}
	return removeNotesScript.Run(ctx, q.client, []string{q.notedKey(), q.notesKey()}, args...).Err()
}

var removeNotesScript = redis.NewScript(`
local noted, notes = unpack(KEYS)
for i = 1, #ARGV, 2 do
	if redis.call("HGET", notes, ARGV[i]) == ARGV[i + 1] then
		redis.call("ZREM", noted, ARGV[i])
		redis.call("HDEL", notes, ARGV[i])
	end
end
return 0`)

// CountNotes returns the number of notes.
func (q Queue) CountNotes(ctx context.Context) (int, error) {
	n, err := q.client.ZCard(ctx, q.notedKey()).Result()
	return int(n), err
}

// Deleted returns the notes of the copies that Asynq's tools have deleted. It removes the notes of those that
// Asynq can have trimmed: the very old ones, and the oldest ones of an archive that is nearly full.
func (q Queue) Deleted(ctx context.Context, now time.Time) (deleted []Note, err error) {
	const nearlyFull = ArchiveSize * 9 / 10
	keys := []string{q.notedKey(), q.notesKey(), q.stateKey(Archived)}
	args := []any{q.taskPrefix(), now.Add(-archiveAge).Unix(), nearlyFull}
	answer, err := deletedScript.Run(ctx, q.client, keys, args...).StringSlice()
	if err := checkAnswer(err, len(answer)%2 == 0); err != nil {
		return nil, err
	}
	for pair := range slices.Chunk(answer, 2) {
		n := Note{Copy: Copy{ID: pair[0]}}
		var claimedAt int64
		if _, err := fmt.Sscanf(pair[1], noteFormat, &n.Delivery, &claimedAt, &n.Event); err == nil {
			n.ClaimedAt = time.UnixMicro(claimedAt).UTC()
			deleted = append(deleted, n)
		}
	}
	return deleted, nil
}

// deletedScript returns an id and a text for each note. An operator has run a copy that exists outside the archive.
var deletedScript = redis.NewScript(`
local noted, notes, archive = unpack(KEYS)
local taskPrefix, trimmedUntil, nearlyFull = ARGV[1], tonumber(ARGV[2]), tonumber(ARGV[3])
if redis.call("ZCARD", archive) >= nearlyFull then
	trimmedUntil = math.max(trimmedUntil, tonumber(redis.call("ZRANGE", archive, 0, 0, "WITHSCORES")[2]))
end
local deleted = {}
local outside = redis.call("ZDIFF", 2, noted, archive, "WITHSCORES")
for i = 1, #outside, 2 do
	local id, at = outside[i], tonumber(outside[i + 1])
	if at <= trimmedUntil then
		redis.call("ZREM", noted, id)
		redis.call("HDEL", notes, id)
	elseif redis.call("EXISTS", taskPrefix .. id) == 0 then
		table.insert(deleted, id)
		table.insert(deleted, redis.call("HGET", notes, id) or "")
	end
end
return deleted`)
