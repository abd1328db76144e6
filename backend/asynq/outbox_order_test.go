package asynq_test

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/soak"
)

// Asynq retries its own copies too. They must neither overtake nor repeat a task. Seed 0 has no pauses.
func TestOrderHoldsThroughRetries(t *testing.T) {
	t.Parallel()
	for seed := range uint64(soak.Size(1, soak.Longer(30))) {
		bubble.Run(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			b := setupOutbox(t)
			b.must(b.openWith(b.store, map[string]waybill.Flow{b.queue: {Ordered: true}}))
			runs := map[string]*diary{"a": {}, "b": {}, "c": {}}
			b.mux.HandleFunc("sync", func(ctx context.Context, task *hibiken.Task) error {
				retried, _ := hibiken.GetRetryCount(ctx)
				runs[waybill.DeliveryFrom(ctx).Target].add("%s.%d", task.Payload(), retried)
				if retried == 0 && task.Payload()[0]%2 == 1 {
					return errBusy
				}
				return nil
			})
			for i := range 5 {
				for _, key := range []string{"a", "b", "c"} {
					b.enqueue(hibiken.NewTask("sync", fmt.Append(nil, i)), asynq.Key(key))
				}
			}
			if seed > 0 {
				p := &pauses{random: rand.New(rand.NewPCG(seed, 0))}
				b.redis.AddHook(p)
				go p.lock(t.Context(), b.store.DB())
			}
			b.run(b.outbox)
			server := hibiken.NewServerFromRedisClient(b.redis, b.config)
			b.must(server.Start(b.outbox.Handler(b.handler)))
			defer server.Shutdown()
			b.await(15)
			for key, ran := range runs {
				if got := strings.Join(ran.inOrder(), " "); got != "0.0 1.0 1.1 2.0 3.0 3.1 4.0" {
					t.Errorf("key %s ran %s", key, got)
				}
			}
		})
	}
}

// pauses delays some steps by up to 6 s, as a busy machine does.
type pauses struct {
	mu     sync.Mutex
	random *rand.Rand
}

func (p *pauses) sometimes() {
	p.mu.Lock()
	hit, length := p.random.IntN(50) == 0, time.Duration(p.random.Int64N(int64(6*time.Second)))
	p.mu.Unlock()
	if hit {
		time.Sleep(length)
	}
}

// lock pauses with the write lock of SQLite.
func (p *pauses) lock(ctx context.Context, db *sql.DB) {
	for clock.Sleep(ctx, 100*time.Millisecond) {
		if tx, err := db.BeginTx(ctx, nil); err == nil {
			p.sometimes()
			tx.Rollback()
		}
	}
}

// around pauses before and after a request. An answer that comes after its deadline is lost.
func (p *pauses) around(ctx context.Context, commands []redis.Cmder, send func() error) error {
	if name := commands[0].Name(); name == "hello" || name == "client" { // a login can hold a mutex, which stops the clock
		return send()
	}
	p.sometimes()
	err := send()
	p.sometimes()
	if ctx.Err() == nil {
		return err
	}
	for _, command := range commands {
		command.SetErr(ctx.Err())
	}
	return ctx.Err()
}

func (p *pauses) DialHook(next redis.DialHook) redis.DialHook { return next }

func (p *pauses) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error {
		return p.around(ctx, []redis.Cmder{command}, func() error { return next(ctx, command) })
	}
}

func (p *pauses) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		return p.around(ctx, commands, func() error { return next(ctx, commands) })
	}
}
