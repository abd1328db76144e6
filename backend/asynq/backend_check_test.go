package asynq_test

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestCheck(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		server := services.OwnRedis(t)
		admin := connect(t, server.URL)
		b := open(t, admin)
		check := func(b *asynq.Backend, queue, want string) {
			t.Helper()
			err := b.Check(t.Context(), queue)
			if (want == "" && err != nil) || (want != "" && (err == nil || !strings.Contains(err.Error(), want))) {
				t.Errorf("check returned %v, want %q", err, want)
			}
		}
		check(b, "mail", "")
		check(b, "{mail}", "braces")
		for policy, warnings := range map[string]int{"allkeys-lru": 1, "volatile-lru": 1, "noeviction": 0} {
			if err := admin.ConfigSet(t.Context(), "maxmemory-policy", policy).Err(); err != nil {
				t.Fatal(err)
			}
			logger, log := logtest.New()
			b := open(t, connect(t, server.URL), asynq.Options{Logger: logger})
			check(b, "mail", "")
			check(b, "crm", "")
			log.Want(t, warnings, "level=WARN", policy)
		}
		check(open(t, connect(t, strings.Replace(server.URL, "default:", "default:x", 1))), "mail", "disabled: correct the user and password")
		server.Kill()
		_, address, _ := strings.Cut(server.URL, "@")
		check(b, "mail", "connect to Redis at "+strings.TrimSuffix(address, "/0")+": connection refused: start Redis")
	})
}

// Managed servers hide their settings.
func TestCheckAcceptsHiddenSettings(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		logger, log := logtest.New()
		b := open(t, connect(t, allow(t, services.OwnRedis(t), "managed", "-info", "-config")), asynq.Options{Logger: logger})
		if err := b.Check(t.Context(), "mail"); err != nil {
			t.Error(err)
		}
		log.Want(t, 0, "level=WARN")
	})
}

// versioned is a Redis that reports another version.
type versioned struct {
	redis.UniversalClient
	version string
}

func (v versioned) Info(context.Context, ...string) *redis.StringCmd {
	return redis.NewStringResult("redis_version:"+v.version+"\r\nmaxmemory_policy:noeviction\r\n", nil)
}

// Asynq's script that archives tasks needs a command of Redis 6.2.
func TestCheckRefusesOldVersions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		client := connect(t, services.Redis(t))
		for version, want := range map[string]bool{
			"2.8.0": true, "5.0.14": true, "6.0.16": true, "6.2.0": false, "7.2.5": false, "10.0.1": false, "unknown": false, "": false,
		} {
			err := open(t, versioned{client, version}).Check(t.Context(), "mail")
			if refused := err != nil && strings.Contains(err.Error(), version+" is too old"); refused != want {
				t.Errorf("Redis %q: %v", version, err)
			}
		}
	})
}

func TestCheckTriesAScriptThatWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		server := services.OwnRedis(t)
		admin := connect(t, server.URL)
		check := func(name, url string, refused ready.Role, want string) {
			t.Helper()
			b := open(t, connect(t, url), quiet())
			for _, role := range []ready.Role{ready.Relay, ready.Worker} {
				err := b.Check(ready.As(t.Context(), role), "mail")
				if (err != nil) != refused.Has(role) || (err != nil && !strings.Contains(err.Error(), want)) {
					t.Errorf("%s, role %d: %v", name, role, err)
				}
			}
			if err := b.Check(t.Context(), "mail"); (err != nil) != (refused == ready.Relay|ready.Worker) {
				t.Errorf("%s, no role: %v", name, err)
			}
			if keys, err := admin.Keys(t.Context(), "*").Result(); err != nil || len(keys) > 0 {
				t.Errorf("%s: the check left %v, %v", name, keys, err)
			}
		}
		both := ready.Relay | ready.Worker
		for rule, refused := range map[string]ready.Role{
			"-eval": both, "-evalsha": both, "-@write": both, "-del": both, "-lpush": both, "resetkeys": both,
			"-@sortedset": ready.Worker, "-expire": ready.Worker, "-@pubsub": 0, "-script": 0, "-@set": 0,
		} {
			check(rule, allow(t, server, strings.Trim(rule, "-@"), rule), refused, "ACL rules")
		}
		for _, c := range []struct {
			setting string
			refused ready.Role
			want    string
		}{{"maxmemory", ready.Relay, "OOM"}, {"min-replicas-to-write", both, "NOREPLICAS"}} {
			admin.ConfigSet(t.Context(), c.setting, "1")
			if admin.Eval(t.Context(), `redis.call("SET", KEYS[1], 1) return redis.call("DEL", KEYS[1])`, []string{"control"}).Err() == nil {
				c.refused = 0 // Redis 6.2 does not apply min-replicas-to-write to scripts
			}
			check(c.setting, server.URL, c.refused, c.want)
			admin.ConfigSet(t.Context(), c.setting, "0")
		}
		host, port, _ := net.SplitHostPort(services.OwnRedis(t).Addr)
		admin.Do(t.Context(), "REPLICAOF", host, port)
		check("replica", server.URL, both, "connect to the primary")
	})
}

// strict is a server like Dragonfly, which lets scripts use only the keys that they declare.
type strict struct{ redis.UniversalClient }

func (s strict) Eval(ctx context.Context, script string, keys []string, args ...any) *redis.Cmd {
	const guard = `
local server = redis
local function guarded(command, key, ...)
	for _, declared in ipairs(KEYS) do
		if key == declared then
			return server.pcall(command, key, ...)
		end
	end
	return {err = "ERR script tried accessing undeclared key"}
end
local redis = {call = guarded, pcall = guarded}
`
	return s.UniversalClient.Eval(ctx, guard+script, keys, args...)
}

// Asynq's scripts compute the key of a task from its id.
func TestCheckTriesAnUndeclaredKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := open(t, strict{connect(t, services.Redis(t))}, quiet())
		if err := b.Check(t.Context(), uniqueQueue(t)); err == nil || !strings.Contains(err.Error(), "allow-undeclared-keys") {
			t.Errorf("got %v, want the flag of Dragonfly", err)
		}
	})
}
