package asynq

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/text/quiet"
)

// group does the work that the consumers of a Backend share. It runs while there is one.
//
// With a subscription, a poll and a heartbeat for each consumer, an idle process with 50 lanes would send
// 50 times as many requests. So the group has one of each for all queues, and signals the consumer that has work.
type group struct {
	client  redis.UniversalClient
	log     *slog.Logger
	pollNow clock.Signal
	beatNow clock.Signal
	stop    context.CancelFunc
	loops   sync.WaitGroup

	mu      sync.Mutex
	members []*consumer // is replaced, never changed
}

// join adds a consumer to the group of the Backend.
func (b *Backend) join(c *consumer) (leave func()) {
	b.joining.Lock()
	defer b.joining.Unlock()
	if b.group == nil {
		ctx, stop := context.WithCancel(context.Background())
		g := &group{
			client: b.client, log: quiet.Logger(b.log), stop: stop,
			pollNow: clock.NewSignal(), beatNow: clock.NewSignal(),
		}
		g.loops.Go(func() { g.listen(ctx) })
		g.loops.Go(func() { g.poll(ctx, b.checkInterval) })
		g.loops.Go(func() { g.heartbeat(ctx) })
		b.group = g
	}
	g := b.group
	g.set(append(slices.Clone(g.consumers()), c))
	g.pollNow.Send()
	g.beatNow.Send()
	return func() {
		b.joining.Lock()
		defer b.joining.Unlock()
		g.set(slices.DeleteFunc(slices.Clone(g.consumers()), func(other *consumer) bool { return other == c }))
		if len(g.consumers()) == 0 {
			b.group = nil
			g.stop()
			g.loops.Wait()
		}
	}
}

func (g *group) consumers() []*consumer {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.members
}

func (g *group) set(members []*consumer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.members = members
}

// warn logs an error unless the group has stopped.
func (g *group) warn(ctx context.Context, message string, err error) {
	if err != nil && ctx.Err() == nil {
		g.log.Warn(message, "error", err)
	}
}
