package asynq_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/services"
)

// checkInterval is short, but not so short that idle servers keep miniredis busy.
const checkInterval = 30 * time.Millisecond

func TestMain(m *testing.M) {
	logging.Disable() // go-redis prints each failed connection
	backendtest.ConsumerProcess(func(url string) (backend.TaskBackend, error) {
		return asynq.Open(url, asynq.Options{CheckInterval: checkInterval})
	})
	if err := flag.Set("test.parallel", "16"); err != nil { // the tests mostly wait
		panic(err)
	}
	goleak.VerifyTestMain(afterDials{m})
}

// afterDials waits for the dials that go-redis retries in the background, even after Close, until their timeout.
type afterDials struct{ *testing.M }

func (m afterDials) Run() int {
	status := m.M.Run()
	for deadline := time.Now().Add(30 * time.Second); goleak.Find() != nil && time.Now().Before(deadline); {
		time.Sleep(100 * time.Millisecond)
	}
	return status
}

func TestBackend(t *testing.T) {
	t.Parallel()
	bubble.Suite(t)
	backendtest.Run(t, func(t *testing.T, setup backendtest.Setup) backendtest.Harness {
		if !setup.Restarts {
			return harness(t, setup, services.Redis(t), uniqueQueue(t))
		}
		server := services.OwnRedis(t)
		h := harness(t, setup, server.URL, "queue")
		h.Restart = func(*testing.T) {
			server.Kill()
			server.Start()
		}
		return h
	})
}

// uniqueQueue returns the name of a queue that is removed at the end of the test.
func uniqueQueue(t testing.TB) string { return "waybill-" + services.Unique(t) }

// harness returns a Backend that reaches the server through a proxy.
func harness(t *testing.T, setup backendtest.Setup, serverURL, queue string) backendtest.Harness {
	t.Helper()
	proxy, through := proxied(t, serverURL)
	client := connect(t, through)
	rejecter := new(rejecter)
	client.AddHook(rejecter)
	return backendtest.Harness{
		Backend:        open(t, client, asynq.Options{Logger: setup.Log}),
		Queue:          queue,
		FIFO:           true,
		ReportsNotSent: true,
		Inject: func(t *testing.T, body []byte) {
			task := hibiken.NewTask("waybill:deliver", body)
			if _, err := hibiken.NewClientFromRedisClient(client).EnqueueContext(t.Context(), task, hibiken.Queue(queue)); err != nil {
				t.Fatal(err)
			}
		},
		Foreign: func(t *testing.T, n int) (kept func() int) {
			enqueuePlain(t, client, queue, n)
			return func() int {
				tasks, err := hibiken.NewInspectorFromRedisClient(client).ListPendingTasks(queue)
				if err != nil {
					t.Fatal(err)
				}
				return len(slices.DeleteFunc(tasks, func(task *hibiken.TaskInfo) bool { return task.Type != "plain" || task.Retried > 0 }))
			}
		},
		Reject: func(_ *testing.T, deliveryID int64) (heal func()) {
			rejecter.id.Store(deliveryID)
			return func() { rejecter.id.Store(0) }
		},
		Hang: func(*testing.T) (release func()) {
			proxy.Hold()
			return proxy.Restore
		},
		Down: func(*testing.T) (up func()) {
			proxy.Cut()
			return proxy.Restore
		},
	}
}

// proxied starts a proxy for a server, and returns the URL of the proxy.
func proxied(t *testing.T, serverURL string) (*fault.Proxy, string) {
	t.Helper()
	u, err := url.Parse(serverURL)
	if err != nil {
		t.Fatal(err)
	}
	proxy := fault.NewProxy(t, u.Host)
	u.Host = proxy.Addr()
	return proxy, u.String()
}

// connect returns a client that is closed with the test.
func connect(t testing.TB, redisURL string) *redis.Client {
	t.Helper()
	return services.NewRedisClient(t, redisURL).Client
}

// connection lets a Backend use a client of the test.
type connection struct{ client redis.UniversalClient }

func (c connection) MakeRedisClient() any { return c.client }

// open returns a Backend that uses the client. A short CheckInterval is the default.
func open(t testing.TB, client redis.UniversalClient, opts ...asynq.Options) *asynq.Backend {
	t.Helper()
	options := append(opts, asynq.Options{})[0]
	options.CheckInterval = cmp.Or(options.CheckInterval, checkInterval)
	b, err := asynq.New(connection{client}, options)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func messages(first, n int) []waybill.Message {
	all := make([]waybill.Message, n)
	for i := range all {
		all[i] = waybill.Message{DeliveryID: int64(first + i), ClaimedBy: "relay:1:ab", ClaimedAt: time.UnixMicro(1_764_500_000_000_001).UTC()}
	}
	return all
}

func enqueue(t testing.TB, b *asynq.Backend, queue string, messages []waybill.Message) {
	t.Helper()
	if err := b.Enqueue(t.Context(), queue, messages); err != nil {
		t.Fatal(err)
	}
}

// pending counts the messages that wait in the queue.
func pending(t testing.TB, client redis.UniversalClient, queue string) int {
	t.Helper()
	n, err := client.LLen(t.Context(), "asynq:{"+queue+"}:pending").Result()
	if err != nil {
		t.Fatal(err)
	}
	return int(n)
}

// rejecter makes the server reject one message of a pipeline: it sends the command of that
// message with an invalid number of keys.
type rejecter struct{ id atomic.Int64 }

func (r *rejecter) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (r *rejecter) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (r *rejecter) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		task := fmt.Sprintf(":t:%d:", r.id.Load())
		for _, command := range commands {
			args := command.Args()
			if len(args) < 5 || !strings.Contains(fmt.Sprint(args[3]), task) {
				continue
			}
			keys := args[2]
			args[2] = -1
			defer func() { args[2] = keys }()
		}
		return next(ctx, commands)
	}
}

// allow creates a user with all permissions except those that the rules remove. It returns
// the URL of the user.
func allow(t *testing.T, server *services.Server, user string, rules ...string) string {
	t.Helper()
	const password = "test-password"
	args := []any{"ACL", "SETUSER", user, "on", ">" + password, "~*", "&*", "+@all"}
	for _, rule := range rules {
		args = append(args, rule)
	}
	if err := connect(t, server.URL).Do(t.Context(), args...).Err(); err != nil {
		t.Fatal(err)
	}
	return "redis://" + user + ":" + password + "@" + server.Addr + "/0"
}

func quiet() asynq.Options { return asynq.Options{Logger: slog.New(slog.DiscardHandler)} }

func startMiniredis(t *testing.T) (server *miniredis.Miniredis) {
	bubble.Outside(t, func() { server = miniredis.RunT(t) })
	return server
}
