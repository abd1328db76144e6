package asynq

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/store"
)

// sender sends recorded tasks as they were enqueued, so that Asynq's tools show them. Their
// headers also have the message.
type sender struct {
	*Backend
	store   store.Store
	servers *servers
}

// sendSize is the number of tasks in one request. Their payloads are in memory.
const sendSize = 25

func (s sender) Enqueue(ctx context.Context, queue string, messages []waybill.Message) error {
	if err := s.servers.check(ctx, queue); err != nil {
		return &backend.EnqueueError{Err: err, NotSent: messages}
	}
	return inBatches(messages, sendSize, func(batch []waybill.Message, result *backend.EnqueueError) {
		tasks, err := s.load(ctx, batch)
		if err != nil {
			result.Err, result.NotSent = err, append(result.NotSent, batch...)
			return
		}
		s.enqueue(ctx, queue, batch, result, func(message waybill.Message) (command, error) {
			return s.encode(queue, message, tasks[message.DeliveryID])
		})
	})
}

// sentTask is a recorded task that is due.
type sentTask struct {
	attempts int
	event    *waybill.Event
}

// load reads the tasks of messages by their delivery ids. While the database does not answer it
// tries again, because the rows would wait for their leases.
func (s sender) load(ctx context.Context, messages []waybill.Message) (map[int64]sentTask, error) {
	ids := make([]int64, len(messages))
	for i, message := range messages {
		ids[i] = message.DeliveryID
	}
	for {
		tasks, err := s.read(ctx, ids)
		if err == nil {
			return tasks, nil
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("asynq: read %d tasks: %w", len(ids), err)
		case <-time.After(loadWait):
		}
	}
}

const loadWait = 200 * time.Millisecond

func (s sender) read(ctx context.Context, ids []int64) (map[int64]sentTask, error) {
	deliveries, err := s.store.Deliveries(ctx, store.Filter{IDs: ids, Status: waybill.Queued, Limit: len(ids)})
	if err != nil {
		return nil, err
	}
	events := make([]int64, len(deliveries))
	for i, d := range deliveries {
		events[i] = d.EventID
	}
	found, err := s.store.Events(ctx, store.EventFilter{IDs: events, Limit: len(events)})
	if err != nil {
		return nil, err
	}
	byID := make(map[int64]*waybill.Event, len(found))
	for _, event := range found {
		byID[event.ID] = event
	}
	tasks := make(map[int64]sentTask, len(deliveries))
	for _, d := range deliveries {
		tasks[d.ID] = sentTask{d.Attempts, byID[d.EventID]}
	}
	return tasks, nil
}

// encode returns the command that enqueues a task in place of any earlier copy.
func (s sender) encode(queue string, message waybill.Message, task sentTask) (command, error) {
	if task.event == nil {
		return command{}, errors.New("the delivery has no event: it may have been changed by hand")
	}
	r, err := recordedIn(task.event)
	if err != nil {
		return command{}, err
	}
	payload, err := store.DecodeBytes(task.event.Payload, r.Encoding)
	if err != nil {
		return command{}, err
	}
	headers := maps.Clone(task.event.Headers)
	delete(headers, header)
	headers[idHeader] = strconv.FormatInt(message.DeliveryID, 10)
	headers[byHeader] = message.ClaimedBy
	headers[atHeader] = strconv.FormatInt(message.ClaimedAt.UnixMicro(), 10)
	headers[stampHeader] = stamp{headers[atHeader], fingerprint(queue), fingerprint(r.ID), task.event.UID}.String()
	_, c, err := encode(s.redis, asynq.NewTaskWithHeaders(r.Type, payload, headers),
		asynq.Queue(queue), asynq.TaskID(r.ID), asynq.MaxRetry(r.MaxRetry), asynq.Retention(r.Retention),
		asynq.Timeout(longTimeout)) // runCall applies the task's own limits, which begin with the run
	if err != nil {
		return command{}, err
	}
	c.args[0] = withRetried(c.args[0].([]byte), task.attempts)
	return c.replacing(queue), nil
}

// withRetried sets how often a task was retried, which Asynq's client cannot do. Of a field that
// occurs twice, protocol buffers use the last one.
func withRetried(message []byte, retried int) []byte {
	const field = 6 << 3 // the tag of TaskMessage.retried, a varint
	return binary.AppendUvarint(append(message, field), uint64(retried))
}

// replaceScript wraps Asynq's own script. It first deletes an earlier copy of the task: one that
// waits for a retry, was archived, or belongs to a worker that has lost its claim. Asynq would
// refuse the new copy, because both have the same id.
const replaceScript = `
local function sent(task)
	if redis.call("HEXISTS", KEYS[1], "` + sentField + `") == 1 then
		return true
	end
	-- Release 0.2.0 sends a message without its stamp. A task with both has copied headers.
	local _, name = string.find(task, "` + stampHeader + `\18", 1, true)
	local at = name and string.match(task, "^%d+", name + 2)
	local stamped = at and string.find(task, "` + atHeader + `\18" .. string.char(#at) .. at, 1, true)
	return not stamped and string.find(task, "` + idHeader + `", 1, true)
end
local earlier = redis.call("HGET", KEYS[1], "msg")
if earlier and not sent(earlier) then
	return redis.error_reply("CONFLICT another task has the same id")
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
return answer
`

// replacing adds the script to Asynq's command, whose first keys and arguments checkCapture
// has checked.
func (c command) replacing(queue string) command {
	c.source = luaFunction("enqueue", c.source) + replaceScript
	for _, name := range []string{"active", "lease", "scheduled", "retry", "archived", "completed"} {
		c.keys = append(c.keys, key(queue, name))
	}
	return c
}
