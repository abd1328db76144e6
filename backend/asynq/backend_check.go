package asynq

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/internal/connect/redisconn"
	"github.com/waybill-go/waybill/internal/storage/ready"
)

// Check returns an error if Redis does not answer or cannot be used for the queue. It tries a script
// that writes. It accepts hidden settings, because managed servers hide some.
func (b *Backend) Check(ctx context.Context, queue string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if strings.ContainsAny(queue, "{}") {
		return fmt.Errorf("asynq: queue name %q: remove the braces, because Redis Cluster reserves them", queue)
	}
	if err := b.client.Ping(ctx).Err(); err != nil {
		return redisconn.Explain(b.client, err)
	}
	if err := b.checkSettings(ctx); err != nil {
		return err
	}
	return ready.TryQueue(ctx, func(role ready.Role) error { return b.checkScripts(ctx, queue, role) })
}

// checkSettings runs until it has passed once, so that probes repeat no warning and no denied command.
func (b *Backend) checkSettings(ctx context.Context) error {
	if b.settingsRead.Load() {
		return nil
	}
	if version := b.info(ctx, "server", "redis_version"); tooOld(version) {
		return fmt.Errorf("asynq: Redis %s is too old: use 6.2 or later", version)
	}
	policy := b.info(ctx, "memory", "maxmemory_policy")
	if ctx.Err() == nil && !b.settingsRead.Swap(true) && policy != "" && policy != "noeviction" {
		b.log.Warn("a full Redis evicts keys, which can delay deliveries: prefer the maxmemory-policy noeviction",
			"policy", policy)
	}
	return nil
}

// info returns a field of a section of INFO, or "" if it cannot be read.
func (b *Backend) info(ctx context.Context, section, field string) string {
	for line := range strings.Lines(b.client.Info(ctx, section).Val()) {
		if value, ok := strings.CutPrefix(line, field+":"); ok {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// tooOld reports whether the version lacks a command that Asynq's scripts use. It returns
// false for an unknown version.
func tooOld(version string) bool {
	var major, minor int
	_, err := fmt.Sscanf(version, "%d.%d", &major, &minor)
	return err == nil && (major < 6 || (major == 6 && minor < 2))
}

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
