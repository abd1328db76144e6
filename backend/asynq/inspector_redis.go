package asynq

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/store"
)

// redisEntry is a task in Redis: a plain one, or the copy that a relay has sent of a recorded one.
type redisEntry struct {
	id       string
	state    taskrows.State // empty if Redis has no such task
	at       time.Time      // its place in a list
	delivery int64          // of a copy; no row has that of a stripped one
	event    string         // the UID, unless release 0.2.0 has sent the copy
}

func (e redisEntry) plain() bool { return e.state != "" && e.delivery == 0 }

func (e redisEntry) copyOf(t *recordedTask) bool {
	return e.delivery == t.row.ID && e.id == t.options.ID && (e.event == "" || e.event == t.event.UID)
}

var entriesScript = redis.NewScript(originLua + `
local found = {}
for _, key in ipairs(KEYS) do
	local state, since = unpack(redis.call("HMGET", key, "state", "pending_since"))
	for _, value in ipairs({state or "", since or "", origin(key)}) do
		table.insert(found, value)
	end
end
return found`)

// entries returns one entry for each id.
func (i *Inspector) entries(ctx context.Context, queue string, ids ...string) (entries []redisEntry, err error) {
	for batch := range slices.Chunk(ids, inspectSize) {
		var keys []string
		for _, id := range batch {
			keys = append(keys, key(queue, "t:"+id))
		}
		values, err := entriesScript.Run(ctx, i.redis, keys).StringSlice()
		if err != nil {
			return nil, err
		}
		for n, id := range batch {
			since, _ := strconv.ParseInt(values[4*n+1], 10, 64)
			delivery, _ := strconv.ParseInt(values[4*n+2], 10, 64)
			entries = append(entries, redisEntry{id, taskrows.State(values[4*n]), time.Unix(0, since), delivery, values[4*n+3]})
		}
	}
	return entries, nil
}

// firstEntries returns the first n entries of a state in Asynq's order, or all for a negative n.
func (i *Inspector) firstEntries(ctx context.Context, queue string, state taskrows.State, n int) ([]redisEntry, error) {
	name, count := key(queue, string(state)), int64(max(n, 0))
	if state == taskrows.Pending || state == taskrows.Active {
		ids, err := i.redis.LRange(ctx, name, -count, -1).Result()
		if err != nil {
			return nil, err
		}
		slices.Reverse(ids)
		return i.entries(ctx, queue, ids...)
	}
	members, err := i.redis.ZRangeWithScores(ctx, name, 0, count-1).Result()
	if err != nil {
		return nil, err
	}
	ids := make([]string, len(members))
	for n, member := range members {
		ids[n], _ = member.Member.(string)
	}
	entries, err := i.entries(ctx, queue, ids...)
	for n := range entries {
		entries[n].at = time.Unix(int64(members[n].Score), 0)
	}
	return entries, err
}

// listedInRedis returns at least the first n tasks of a state that the store does not list, or all
// for a negative n. These are the plain tasks and the completed ones. It also counts the other copies.
func (i *Inspector) listedInRedis(ctx context.Context, queue string, state taskrows.State, n int) (listed []redisEntry, copies int, err error) {
	for read := n; ; read = 2*read + inspectSize {
		entries, err := i.firstEntries(ctx, queue, state, read)
		if err != nil {
			return nil, 0, err
		}
		completed, err := i.completedRows(ctx, queue, entries)
		if err != nil {
			return nil, 0, err
		}
		listed, copies = nil, 0
		for _, e := range entries {
			switch t := completed[e.delivery]; {
			case e.state != state: // it has just moved
			case e.plain(), t != nil && e.copyOf(t):
				listed = append(listed, e)
			default:
				copies++
			}
		}
		if len(listed) >= n || len(entries) < read {
			return listed, copies, nil
		}
	}
}

// completedRows returns the succeeded rows of completed copies. Asynq also completes a copy that
// the Handler has skipped.
func (i *Inspector) completedRows(ctx context.Context, queue string, entries []redisEntry) (map[int64]*recordedTask, error) {
	var ids []int64
	for _, e := range entries {
		if e.state == taskrows.Completed && !e.plain() {
			ids = append(ids, e.delivery)
		}
	}
	return i.rowsIn(ctx, queue, taskrows.Completed, ids)
}

// rowsIn returns those of the deliveries that are in a state, by id.
func (i *Inspector) rowsIn(ctx context.Context, queue string, state taskrows.State, ids []int64) (map[int64]*recordedTask, error) {
	found := map[int64]*recordedTask{}
	for batch := range slices.Chunk(ids, inspectSize) {
		tasks, err := readRecorded(ctx, i.rows, queue, store.Filter{IDs: batch})
		if err != nil {
			return nil, err
		}
		for _, t := range tasks {
			if t.state == state {
				found[t.row.ID] = t
			}
		}
	}
	return found, nil
}

var removeCopiesScript = redis.NewScript(originLua + `
for n, key in ipairs(KEYS) do
	local id, state = ARGV[3 * n - 1], redis.call("HGET", key, "state")
	local delivery, event = origin(key)
	local same = delivery == ARGV[3 * n] and (event == "" or event == ARGV[3 * n + 1])
	if state ~= "active" and (same or delivery == "` + stripped + `") then
		if state == "pending" then
			redis.call("LREM", ARGV[1] .. state, -1, id)
		else
			redis.call("ZREM", ARGV[1] .. state, id)
		end
		local lock = redis.call("HGET", key, "unique_key")
		if lock and redis.call("GET", lock) == id then
			redis.call("DEL", lock)
		end
		redis.call("DEL", key)
	end
end
return 0`)

// removeCopies frees the ids of tasks in Redis. It leaves other tasks with those ids, and copies
// that a server has fetched.
func (i *Inspector) removeCopies(ctx context.Context, queue string, tasks ...*recordedTask) error {
	if len(tasks) == 0 {
		return nil
	}
	keys, args := []string{}, []any{key(queue, "")}
	for _, t := range tasks {
		keys, args = append(keys, key(queue, "t:"+t.options.ID)), append(args, t.options.ID, t.row.ID, t.event.UID)
	}
	return removeCopiesScript.Run(ctx, i.redis, keys, args...).Err()
}
