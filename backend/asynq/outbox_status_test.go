package asynq_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (b *outboxBundle) problems() (text string) {
	b.Helper()
	report, err := ops.Status(b.Context(), storeOnly{b.store}, nil)
	b.must(err)
	for _, p := range report.Problems {
		text += p.Text + "\n"
	}
	return text
}

// otherHost changes the host's name in a server's heartbeats, so that it doesn't count as part of the test's process.
type otherHost struct{ name []byte }

func (otherHost) DialHook(next redis.DialHook) redis.DialHook { return next }

func (otherHost) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (h otherHost) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		for i, arg := range cmd.Args() {
			if encoded, ok := arg.([]byte); ok {
				cmd.Args()[i] = bytes.Replace(encoded, h.name, bytes.Repeat([]byte("_"), len(h.name)), 1)
			}
		}
		return next(ctx, cmd)
	}
}

func TestAnotherProgramReadsTheSameQueue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutboxOn(t, services.OwnRedis(t).URL)
		b.config.TaskCheckInterval, b.config.DelayedTaskCheckInterval = time.Second, time.Minute
		b.handler = hibiken.HandlerFunc(func(context.Context, *hibiken.Task) error { return nil })
		b.start()
		host, err := os.Hostname()
		b.must(err)
		startOther := func(queue string) *hibiken.Server {
			client := connect(t, b.redisURL)
			client.AddHook(otherHost{[]byte(host)})
			server := hibiken.NewServerFromRedisClient(client, hibiken.Config{Queues: map[string]int{queue: 1}, LogLevel: hibiken.FatalLevel})
			b.must(server.Start(hibiken.NewServeMux()))
			t.Cleanup(server.Shutdown)
			return server
		}
		b.enqueue(hibiken.NewTask("mail", nil))
		b.await(1)

		other := startOther(b.queue)
		var problems string
		poll.Until(t, "the Outbox stops sending", func() bool {
			b.enqueue(hibiken.NewTask("mail", nil))
			time.Sleep(5 * time.Second)
			problems = b.problems()
			return strings.Contains(problems, "Outbox.Handler")
		})
		for _, want := range []string{fmt.Sprintf("relays cannot use queue %s: ", b.queue), "give it its own queue if it is another program"} {
			if !strings.Contains(problems, want) {
				t.Errorf("the status lacks %q:\n%s", want, problems)
			}
		}

		other.Shutdown()
		startOther(b.queue + "-other")
		b.enqueue(hibiken.NewTask("mail", nil))
		poll.Until(t, "the waiting tasks succeed", func() bool {
			newest, err := b.store.Deliveries(t.Context(), store.Filter{Limit: 1})
			b.must(err)
			return newest[0].Status == waybill.Succeeded && b.problems() == ""
		})
	})
}
