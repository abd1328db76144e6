package layout

import (
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"
)

// State is the state of a task. It is also the name of the key that lists the tasks in that state.
type State string

// The states. Waybill treats a task in any other state, such as "aggregating", as one that it cannot list.
const (
	Pending   State = "pending"
	Active    State = "active"
	Scheduled State = "scheduled"
	Retry     State = "retry"
	Archived  State = "archived"
	Completed State = "completed"
)

// inList reports whether the ids are in a list. Otherwise they are in a sorted set.
func (s State) inList() bool { return s == Pending || s == Active }

// queuesKey is the set of queues that Asynq's tools list.
const queuesKey = "asynq:queues"

// Queue is one of Asynq's queues in Redis. Its methods set no timeouts.
type Queue struct {
	client redis.UniversalClient
	name   string
}

// NewQueue sends no request.
func NewQueue(client redis.UniversalClient, name string) Queue {
	return Queue{client: client, name: name}
}

// Name returns the name of the queue.
func (q Queue) Name() string { return q.name }

// key returns the name of a key. The braces keep all keys of a queue on one node of a Redis cluster.
func (q Queue) key(name string) string { return q.keyOf(name, "") }

// keyOf is key for a name that ends with an id.
func (q Queue) keyOf(prefix, id string) string { return "asynq:{" + q.name + "}:" + prefix + id }

func (q Queue) stateKey(s State) string  { return q.key(string(s)) }
func (q Queue) taskKey(id string) string { return q.keyOf("t:", id) }
func (q Queue) taskPrefix() string       { return q.taskKey("") }
func (q Queue) leaseKey() string         { return q.key("lease") }
func (q Queue) pausedKey() string        { return q.key("paused") }
func (q Queue) processedKey() string     { return q.key("processed") }

func (q Queue) processedOnKey(day time.Time) string {
	return q.key("processed:" + day.UTC().Format(time.DateOnly))
}

// Known reports whether Asynq's tools list the queue.
func (q Queue) Known(ctx context.Context) (bool, error) {
	return q.client.SIsMember(ctx, queuesKey, q.name).Result()
}

// Announce makes Asynq's tools list the queue.
func (q Queue) Announce(ctx context.Context) error {
	return q.client.SAdd(ctx, queuesKey, q.name).Err()
}

// PausedSince returns when Asynq's tools paused the queue, in whole seconds, or the zero time.
func (q Queue) PausedSince(ctx context.Context) (time.Time, error) {
	seconds, err := q.client.Get(ctx, q.pausedKey()).Int64()
	if errors.Is(err, redis.Nil) {
		return time.Time{}, nil
	}
	return time.Unix(seconds, 0).UTC(), err
}

// Unpause does nothing to a queue that is not paused.
func (q Queue) Unpause(ctx context.Context) error { return q.client.Del(ctx, q.pausedKey()).Err() }

// Count returns the number of tasks in a state.
func (q Queue) Count(ctx context.Context, state State) (int, error) {
	count := q.client.ZCard
	if state.inList() {
		count = q.client.LLen
	}
	n, err := count(ctx, q.stateKey(state)).Result()
	return int(n), err
}

// Next returns the id of the pending task that a server fetches next.
func (q Queue) Next(ctx context.Context) (string, error) {
	return q.client.LIndex(ctx, q.stateKey(Pending), -1).Result()
}

// PendingSince returns when a pending task was enqueued. It returns an error for a task that a
// stopped server has released.
func (q Queue) PendingSince(ctx context.Context, id string) (time.Time, error) {
	nanoseconds, err := q.client.HGet(ctx, q.taskKey(id), "pending_since").Int64()
	return time.Unix(0, nanoseconds), err
}

// AnyPending reports with one command whether any of the queues has a pending task. A cluster refuses it.
func AnyPending(ctx context.Context, client redis.UniversalClient, queues []string) (bool, error) {
	keys := make([]string, len(queues))
	for i, name := range queues {
		keys[i] = NewQueue(client, name).stateKey(Pending)
	}
	n, err := client.Exists(ctx, keys...).Result()
	return n > 0, err
}

// EachPending reports for each queue whether it has a pending task. With an error, it still returns
// the answers that it has got.
func EachPending(ctx context.Context, client redis.UniversalClient, queues []string) ([]bool, error) {
	pipe := client.Pipeline()
	answers := make([]*redis.IntCmd, len(queues))
	for i, name := range queues {
		answers[i] = pipe.Exists(ctx, NewQueue(client, name).stateKey(Pending))
	}
	_, err := pipe.Exec(ctx)
	pending := make([]bool, len(queues))
	for i, answer := range answers {
		pending[i] = answer.Val() > 0
	}
	return pending, err
}

// TryEnqueue tries the commands that enqueue an ordinary message. It returns the first that Redis
// refuses, with the reason, or "".
func (q Queue) TryEnqueue(ctx context.Context) (refusal string, err error) {
	return q.try(ctx, "HSET f v", "LPUSH v", "EXISTS")
}

// TryFetch is TryEnqueue for the commands of a Fetcher. A full Redis refuses a script only if its
// first write needs memory, so workers can still empty it.
func (q Queue) TryFetch(ctx context.Context) (refusal string, err error) {
	return q.try(ctx, "LREM 1 v", "LLEN", "LINDEX 0", "LRANGE 0 0", "LPUSH v", "RPUSH v", "HGET f", "HSET f v",
		"HDEL f", "ZADD 1 v", "ZREM v", "INCRBY 1", "EXISTS", "EXPIRE 1")
}

// try begins with DEL, because the other commands would leave the key without it. The two requests
// also try EVAL and EVALSHA.
func (q Queue) try(ctx context.Context, commands ...any) (refusal string, err error) {
	keys := []string{q.stateKey(Pending)}
	tried := q.taskKey("waybill-check")
	refusal, err = tryScript.Eval(ctx, q.client, keys, tried, "DEL").Text()
	if refusal != "" || err != nil {
		return refusal, err
	}
	return tryScript.Run(ctx, q.client, keys, append([]any{tried}, commands...)...).Text()
}

// tryScript runs each command on a key and deletes the key again. It returns the first refusal. The key
// is not in KEYS, because Asynq's scripts also use such keys, and some servers refuse them.
var tryScript = redis.NewScript(`
local key = ARGV[1]
for _, line in ipairs({unpack(ARGV, 2)}) do
	local words = {}
	for word in string.gmatch(line, "%S+") do
		words[#words + 1] = word
	end
	local answer = redis.pcall(words[1], key, unpack(words, 2))
	if type(answer) == "table" and answer.err then
		return words[1] .. ": " .. answer.err
	end
	redis.call("DEL", key)
end
return ""`)

// checkAnswer returns the error of a request, or an error for a list with the wrong length.
func checkAnswer(err error, rightLength bool) error {
	if err == nil && !rightLength {
		return errors.New("the answer from Redis has the wrong length: check any proxy in front of it")
	}
	return err
}
