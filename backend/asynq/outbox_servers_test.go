package asynq_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// countedProcesses counts how often a program reads the table of processes.
type countedProcesses struct {
	store.Store
	reads atomic.Int64
}

func (c *countedProcesses) Processes(ctx context.Context) ([]store.Process, error) {
	c.reads.Add(1)
	return c.Store.Processes(ctx)
}

// quietProgram has a Redis of its own, and hasn't sent a task yet.
type quietProgram struct {
	*outboxBundle
	processes *countedProcesses
}

func startQuietProgram(t *testing.T) *quietProgram {
	b := setupOutboxOn(t, services.OwnRedis(t).URL)
	b.config.TaskCheckInterval, b.config.DelayedTaskCheckInterval = time.Second, time.Minute
	b.handler = hibiken.HandlerFunc(func(context.Context, *hibiken.Task) error { return nil })
	p := &quietProgram{outboxBundle: b, processes: &countedProcesses{Store: b.store}}
	b.outbox = b.outboxOn(p.processes, b.config)
	b.start()
	return p
}

// startOther starts a server without the handler, and returns the host and pid that it appears to have.
func (p *quietProgram) startOther(queue string) (process string) {
	host, err := os.Hostname()
	p.must(err)
	client := connect(p, p.redisURL)
	client.AddHook(otherHost{[]byte(host)})
	server := hibiken.NewServerFromRedisClient(client, hibiken.Config{Queues: map[string]int{queue: 1}, LogLevel: hibiken.FatalLevel})
	p.must(server.Start(hibiken.NewServeMux()))
	p.Cleanup(server.Shutdown)
	return fmt.Sprintf("%s:%d", strings.Repeat("_", len(host)), os.Getpid())
}

// addWorker writes a heartbeat of a process that has the handler.
func (p *quietProgram) addWorker(process string) {
	lane := p.store.Info().Registry.Receivers("")[0].Lane
	p.must(p.store.Heartbeat(p.Context(), store.Process{ID: process + ":ab", Kind: "worker", Lanes: []string{lane}, StartedAt: time.Now()}))
}

func (p *quietProgram) hasSent() bool {
	queues, err := hibiken.NewInspectorFromRedisClient(p.redis).Queues()
	p.must(err)
	return len(queues) > 0
}

func (p *quietProgram) readsIn(period time.Duration) int64 {
	before := p.processes.reads.Load()
	time.Sleep(period)
	return p.processes.reads.Load() - before
}

func TestQuietOutboxSendsNothingToAServerWithoutHandler(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p := startQuietProgram(t)
		p.startOther(p.queue)
		time.Sleep(45 * time.Second) // the look after 30 s can come just before the heartbeat of the same instant
		for range 10 {
			p.enqueue(hibiken.NewTask("mail", nil))
		}
		time.Sleep(3 * time.Second)
		if p.hasSent() {
			t.Fatal("the tasks were sent")
		}
		poll.Until(t, "the status names the server", func() bool {
			time.Sleep(5 * time.Second)
			return strings.Contains(p.problems(), "Outbox.Handler")
		})
	})
}

func TestServerThatGetsItsHandlerLateDelaysNoTask(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p := startQuietProgram(t)
		late := p.startOther(p.queue)
		time.Sleep(40 * time.Second)
		p.addWorker(late)
		p.enqueue(hibiken.NewTask("mail", nil))
		time.Sleep(50 * time.Millisecond)
		if !p.hasSent() {
			t.Error("the task wasn't sent")
		}
	})
}

func TestQuietOutboxDoesNotKeepReadingTheProcesses(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p := startQuietProgram(t)
		time.Sleep(time.Second)
		p.startOther(p.queue + "-other")
		if n := p.readsIn(20 * time.Second); n > 0 {
			t.Errorf("%d reads beside a server of another queue", n)
		}
		peer := p.startOther(p.queue)
		time.Sleep(10 * time.Second)
		p.addWorker(peer)
		time.Sleep(10 * time.Second)
		if n := p.readsIn(20 * time.Second); n > 1 { // the heartbeat reads them once a minute
			t.Errorf("%d reads beside a server with the handler", n)
		}
	})
}
