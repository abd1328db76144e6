package asynq

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/internal/connect/redisconn"
	"github.com/waybill-go/waybill/internal/engine/ready"
)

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

// neededCommands are those of enqueue.go and fetch.go for an ordinary message. A full Redis refuses a
// script only if its first write needs memory, so workers can still empty it.
var neededCommands = map[ready.Role][]any{
	ready.Relay: {"HSET f v", "LPUSH v", "EXISTS"},
	ready.Worker: {
		"LREM 1 v", "LLEN", "LINDEX 0", "LRANGE 0 0", "LPUSH v", "RPUSH v", "HGET f", "HSET f v", "HDEL f",
		"ZADD 1 v", "ZREM v", "INCRBY 1", "EXISTS", "EXPIRE 1",
	},
}

// checkScripts tries DEL first, because the other commands would leave the key without it. The two
// requests also try EVAL and EVALSHA.
func (b *Backend) checkScripts(ctx context.Context, queue string, role ready.Role) error {
	keys, tried := []string{key(queue, "pending")}, key(queue, "t:waybill-check")
	refusal, err := tryScript.Eval(ctx, b.redis, keys, tried, "DEL").Text()
	if refusal == "" && err == nil {
		refusal, err = tryScript.Run(ctx, b.redis, keys, append([]any{tried}, neededCommands[role]...)...).Text()
	}
	if answer, ok := errors.AsType[redis.Error](err); ok {
		refusal = answer.Error()
	} else if err != nil {
		return redisconn.Explain(b.redis, err)
	}
	if refusal == "" {
		return nil
	}
	return scriptError(strings.TrimRight(refusal, ". \r\n"))
}

func scriptError(refusal string) error {
	has := func(text string) bool { return strings.Contains(refusal, text) }
	with := func(remedy string) error {
		return fmt.Errorf("asynq: Redis refuses a script that writes: %s: %s", refusal, remedy)
	}
	switch {
	case has("OOM "):
		return ready.Busy{Err: with("free memory, or raise maxmemory")}
	case has("NOREPLICAS "), has("MISCONF "), has("CLUSTERDOWN "), has("TRYAGAIN "), has("BUSY "):
		return ready.Busy{Err: with("see the log of Redis")}
	case has("READONLY "):
		return with("connect to the primary, or use redis-sentinel://")
	case has("MOVED "):
		return with("this is a node of a cluster, so use redis-cluster://")
	case has("undeclared key"):
		return with("start Dragonfly with --default_lua_flags=allow-undeclared-keys, or use Redis")
	}
	return with(redisconn.ACLRemedy)
}
