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

// checkScripts tries the commands that a role's scripts need.
func (b *Backend) checkScripts(ctx context.Context, queue string, role ready.Role) error {
	try := b.queue(queue).TryEnqueue
	if role == ready.Worker {
		try = b.queue(queue).TryFetch
	}
	refusal, err := try(ctx)
	if answer, ok := errors.AsType[redis.Error](err); ok {
		refusal = answer.Error()
	} else if err != nil {
		return redisconn.Explain(b.client, err)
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
