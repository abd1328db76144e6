package asynq

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/quiet"
	"github.com/waybill-go/waybill/internal/test/logtest"
)

// The pipeline must leave the same keys in Redis as Asynq's own client.
func TestEnqueueLikeAsynqsClient(t *testing.T) {
	t.Parallel()
	ours, theirs := miniredis.RunT(t), miniredis.RunT(t)
	b, err := Open("redis://" + ours.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	client := asynq.NewClient(asynq.RedisClientOpt{Addr: theirs.Addr()})
	defer client.Close()
	message := waybill.Message{DeliveryID: 42, ClaimedBy: "relay:{1}:ab", ClaimedAt: time.UnixMicro(1_764_500_000_000_001).UTC()}
	if err := b.Enqueue(t.Context(), "mail", []waybill.Message{message}); err != nil {
		t.Fatal(err)
	}
	body := `{"delivery_id":42,"claimed_by":"relay:{1}:ab","claimed_at":"2025-11-30T10:53:20.000001Z"}`
	if _, err := client.Enqueue(asynq.NewTask("waybill:deliver", []byte(body)), taskOptions("mail", message)...); err != nil {
		t.Fatal(err)
	}
	for _, server := range []*miniredis.Miniredis{ours, theirs} {
		server.HDel("asynq:{mail}:t:42:relay:{1}:ab:1764500000000001", "pending_since")
	}
	if got, want := ours.Dump(), theirs.Dump(); got != want {
		t.Errorf("Redis has\n%s\nand with Asynq's client\n%s", got, want)
	}
}

func TestDeleteArchived(t *testing.T) {
	t.Parallel()
	b, err := Open("redis://" + miniredis.RunT(t).Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	logger, log := logtest.New()
	b.log = logger
	b.deleteArchived("mail") // there is no such queue yet
	message := waybill.Message{DeliveryID: 1, ClaimedBy: "relay", ClaimedAt: time.UnixMicro(1)}
	if err := b.Enqueue(t.Context(), "mail", []waybill.Message{message}); err != nil {
		t.Fatal(err)
	}
	inspector := asynq.NewInspectorFromRedisClient(b.redis)
	if n, err := inspector.ArchiveAllPendingTasks("mail"); n != 1 || err != nil {
		t.Fatalf("archived %d tasks, %v", n, err)
	}
	b.deleteArchived("mail")
	if info, err := inspector.GetQueueInfo("mail"); err != nil || info.Size != 0 {
		t.Errorf("Asynq's Inspector returned %+v, %v; want no tasks", info, err)
	}
	log.Want(t, 1, "level=INFO", "deleted archived tasks", "tasks=1")
}

func TestServersFor(t *testing.T) {
	t.Parallel()
	for slots, want := range map[int]int{0: 0, 1: 1, 2: 2, 10: 2, 50: 2, 100: 4, 200: 8, 1000: 8} {
		if got := serversFor(slots); got != want {
			t.Errorf("%d servers for %d slots, want %d", got, slots, want)
		}
	}
}

func TestLogAdapter(t *testing.T) {
	t.Parallel()
	logger, log := logtest.New()
	a := logAdapter{quiet.Logger(logger)}
	a.Info("Starting processing")
	a.Warn("Quitting worker. task id=1:a:1")
	a.Error("recoverer: could not move task to archive: NOT_FOUND")
	a.Error("Retry exhausted for task id=1:a:1")
	log.Want(t, 4, "level=DEBUG")
	for range 3 {
		a.Error("Dequeue error: connection refused")
	}
	a.Warn("Could not remove task id=1:a:1 type=x from y")
	a.Warn("Could not remove task id=2:a:1 type=x from y")
	log.Want(t, 1, "level=WARN", "Dequeue error")
	log.Want(t, 1, "level=WARN", "Could not remove task")
	a.Fatal("asynq ends") // must not end the process
	log.Want(t, 1, "level=WARN", "asynq ends")
}

func TestParseURL(t *testing.T) {
	t.Parallel()
	o, err := parseURL("rediss://user:p%40ss@redis.example:6380/3?pool_size=7&read_timeout=4s")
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
		switch client := b.redis.(type) {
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

// Redis starts while a server subscribes. Asynq then waits for a confirmation without a limit, and a
// server without one cannot be stopped.
func TestSubscribeWhileRedisStarts(t *testing.T) {
	t.Parallel()
	server := miniredis.RunT(t)
	dials := 0
	client := redis.NewClient(&redis.Options{
		Addr: server.Addr(), DialerRetries: 1, DisableIdentity: true,
		Dialer: func(ctx context.Context, network, address string) (net.Conn, error) {
			if dials++; dials == 1 {
				return nil, syscall.ECONNREFUSED
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	})
	defer client.Close()
	subscription := (&serverClient{client, nil}).Subscribe(t.Context(), "asynq:cancel")
	defer subscription.Close()
	if _, err := subscription.ReceiveTimeout(t.Context(), 5*time.Second); err != nil {
		t.Errorf("no confirmation for Asynq: %v", err)
	}
}

func TestURLWithOptionsOfNewerGoRedis(t *testing.T) {
	o, err := parseURL("redis://127.0.0.1/0?pool_size=7&conn_max_lifetime_jitter=1s&pipeline_pool_size=2&pipeline_read_buffer_size=4096&pipeline_write_buffer_size=4096")
	if err != nil || o.PoolSize != 7 {
		t.Errorf("got %+v, %v", o, err)
	}
}
