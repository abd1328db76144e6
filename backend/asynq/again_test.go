package asynq_test

import (
	"testing"

	"github.com/alicebob/miniredis/v2"

	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// A relay repairs a loss by sending the same claim again.
func TestEnqueueSameClaimAgain(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]string{
		"pending":       ``,
		"killed worker": `redis.call("RPOPLPUSH", q.."pending", q.."active") redis.call("ZADD", q.."lease", "9999999999", id)`,
		"archived":      `redis.call("RPOP", q.."pending") redis.call("ZADD", q.."archived", 1, id)`,
		"without list":  `redis.call("DEL", q.."pending")`,
		"without hash":  `redis.call("DEL", q.."t:"..id)`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, url := range []string{services.Redis(t), "redis://" + miniredis.RunT(t).Addr()} {
				client, queue := connect(t, url), uniqueQueue(t)
				b, prefix := open(t, client, quiet()), "asynq:{"+queue+"}:"
				enqueue(t, b, queue, messages(1, 2))
				script := `local q = ARGV[1] local id = redis.call("LINDEX", q.."pending", -1) ` + damage + ` return 1`
				if err := client.Eval(t.Context(), script, nil, prefix).Err(); err != nil {
					t.Fatal(err)
				}
				enqueue(t, b, queue, messages(1, 2))
				if n := client.Exists(t.Context(), prefix+"active", prefix+"lease", prefix+"archived").Val(); n > 0 || pending(t, client, queue) < 2 {
					t.Fatalf("%d other keys have the task, and %d tasks are pending", n, pending(t, client, queue))
				}
				var arrived arrivals
				backendtest.Consume(t, b, queue, 1, arrived.handle)
				arrived.await(t, 2)
				poll.Until(t, "the queue is empty", func() bool { return counts(depthOf(t, b, queue)) == "0 0" })
				arrived.wantOnce(t)
			}
		})
	}
}
