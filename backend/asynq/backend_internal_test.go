package asynq

import (
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
)

func optionsOf(url string) (*redis.Options, error) {
	b, err := Open(url)
	if err != nil {
		return nil, err
	}
	return b.client.(*redis.Client).Options(), b.Close()
}

func TestParseURL(t *testing.T) {
	t.Parallel()
	o, err := optionsOf("rediss://user:p%40ss@redis.example:6380/3?pool_size=7&read_timeout=4s")
	if err != nil {
		t.Fatal(err)
	}
	if o.Addr != "redis.example:6380" || o.Username != "user" || o.Password != "p@ss" || o.DB != 3 || o.TLSConfig == nil ||
		o.PoolSize != 7 || o.ReadTimeout != 4*time.Second || o.WriteTimeout != 2*time.Second {
		t.Errorf("options %+v", o)
	}
}

func TestErrorsHidePassword(t *testing.T) {
	t.Parallel()
	for _, url := range []string{
		"", "localhost:6379", "http://user:secret@localhost", "amqp://user:secret@localhost",
		"redis://user:secret@localhost:port", "redis://user:secret%zz@localhost", "redis://user:12/secret@localhost",
		"redis://user:1?secret@localhost", "redis://user:secret@localhost/db/1", "redis://user:sec ret@localhost",
		"redis://user:secret@localhost/0?unknown=secret", "redis://user:#secret@localhost", "redis://us\x01er:secret@h",
	} {
		_, err := Open(url)
		if err == nil {
			t.Errorf("%q was accepted", url)
		} else if strings.Contains(err.Error(), "secret") || strings.Contains(err.Error(), "sec ret") {
			t.Errorf("%q: %v", url, err)
		}
	}
}

// A request must end with its context even if Redis hangs.
func TestNewLimitsWaits(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		connection asynq.RedisConnOpt
		ok         bool
	}{
		"client":                     {asynq.RedisClientOpt{Addr: "127.0.0.1:1"}, true},
		"cluster":                    {asynq.RedisClusterClientOpt{Addrs: []string{"127.0.0.1:1"}}, true},
		"client without a timeout":   {asynq.RedisClientOpt{Addr: "127.0.0.1:1", ReadTimeout: -1}, false},
		"cluster without a timeout":  {asynq.RedisClusterClientOpt{Addrs: []string{"127.0.0.1:1"}, WriteTimeout: -1}, false},
		"sentinel without a timeout": {asynq.RedisFailoverClientOpt{MasterName: "m", SentinelAddrs: []string{"127.0.0.1:1"}, ReadTimeout: -1}, false},
	} {
		b, err := New(c.connection, Options{Logger: slog.New(slog.DiscardHandler)})
		if (err == nil) != c.ok {
			t.Errorf("%s: %v", name, err)
		}
		if err != nil {
			continue
		}
		var limited bool
		switch client := b.client.(type) {
		case *redis.Client:
			limited = client.Options().ContextTimeoutEnabled
		case *redis.ClusterClient:
			limited = client.Options().ContextTimeoutEnabled
		}
		if !limited {
			t.Errorf("%s: requests do not end with their contexts", name)
		}
		b.Close()
	}
}

func TestURLWithOptionsOfNewerGoRedis(t *testing.T) {
	o, err := optionsOf("redis://127.0.0.1/0?pool_size=7&conn_max_lifetime_jitter=1s&pipeline_pool_size=2&pipeline_read_buffer_size=4096&pipeline_write_buffer_size=4096")
	if err != nil || o.PoolSize != 7 {
		t.Errorf("got %+v, %v", o, err)
	}
}

func TestOwnClientHasAllOptions(t *testing.T) {
	t.Parallel()
	for options, known := range map[reflect.Type]int{
		reflect.TypeFor[asynq.RedisClientOpt]():         10,
		reflect.TypeFor[asynq.RedisClusterClientOpt]():  8,
		reflect.TypeFor[asynq.RedisFailoverClientOpt](): 12,
	} {
		if options.NumField() != known {
			t.Errorf("%s has %d fields, want %d: add the new ones to ownClient", options, options.NumField(), known)
		}
	}
}
