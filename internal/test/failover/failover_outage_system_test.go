//go:build system || soak

package failover_test

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// outage is a lane on Redis, with River in the store's database as its fallback. The test can
// stop Redis.
type outage struct {
	*testing.T
	server *services.Server
	redis  *fault.Proxy
	client *redis.Client // without the proxy
	store  store.Store

	switches *logtest.Log
	run      atomic.Int64 // how long receivers take
	held     sync.RWMutex // no run begins while it is locked
	running  sync.Map     // ids of deliveries
	overlaps atomic.Int64 // runs alongside another run of the same delivery
	busy     atomic.Int64 // slots
	tooMany  atomic.Int64 // runs beyond the slots
	refused  atomic.Int64 // surplus messages

	mu       sync.Mutex
	finished []time.Time
	waits    []time.Duration // from the event to the end of its run
}

const slots = 20

// newOutage starts a relay and a worker.
func newOutage(t *testing.T, withFallback bool) *outage {
	t.Helper()
	o := &outage{T: t, server: services.OwnRedis(t), switches: new(logtest.Log)}
	var redisURL string
	o.redis, redisURL = through(t, o.server.URL)
	options, err := redis.ParseURL(o.server.URL + "?read_timeout=1m")
	o.must(err)
	o.client = redis.NewClient(options)
	t.Cleanup(func() { o.client.Close() })

	registry := waybill.NewRegistry("shop")
	registry.Add(waybill.Receiver{Key: "r", Event: "e", Run: o.receive})
	log := slog.New(slog.DiscardHandler)
	database := wire.StoreOptions{URL: services.Postgres(t), Registry: registry, Conns: 20, Logger: log}
	_, err = wire.Migrate(t.Context(), database)
	o.must(err)
	var closeStore func()
	o.store, closeStore, err = wire.OpenStore(t.Context(), database)
	o.must(err)
	t.Cleanup(closeStore)

	queue := open(t, wire.QueueOptions{URL: redisURL, Logger: log})
	if withFallback {
		river := open(t, wire.QueueOptions{URL: "river:", StoreURL: database.URL, Logger: log})
		var switches *slog.Logger
		switches, o.switches = logtest.New()
		queue = backend.Failover(queue, river, backend.FailoverOptions{Logger: switches})
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		ended <- bridge.Run(ctx, o.store, queue, bridge.Options{Slots: slots, Logger: log, WorkerHooks: worker.Hooks{
			Refused: func(waybill.Taken, time.Duration) { o.refused.Add(1) },
			Acked:   o.acked,
		}})
	}()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return o
}

func (o *outage) must(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

func (o *outage) receive(_ context.Context, d *waybill.Delivery) error {
	o.held.RLock()
	defer o.held.RUnlock()
	if o.busy.Add(1) > slots {
		o.tooMany.Add(1)
	}
	defer o.busy.Add(-1)
	if _, runs := o.running.LoadOrStore(d.ID, true); runs {
		o.overlaps.Add(1)
	}
	defer o.running.Delete(d.ID)
	time.Sleep(time.Duration(o.run.Load()))
	return nil
}

func (o *outage) acked(d *waybill.Delivery, ack store.Ack) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.finished = append(o.finished, time.Now())
	o.waits = append(o.waits, time.Since(d.DueAt))
}

func (o *outage) fire(n int) {
	o.Helper()
	events := slices.Repeat([]any{waybill.Event{Name: "e", Payload: []byte(`{}`)}}, n)
	_, err := o.store.FireAll(o.Context(), events...)
	o.must(err)
}

// waiting returns the number of messages that wait in Redis.
func (o *outage) waiting() int {
	o.Helper()
	n, err := o.client.LLen(o.Context(), "asynq:{"+o.store.Info().Queue(waybill.DefaultLane)+"}:pending").Result()
	o.must(err)
	return int(n)
}

// kill kills Redis and keeps its data. It returns the number of messages there.
func (o *outage) kill() (waiting int) {
	o.Helper()
	waiting = o.waiting()
	o.must(o.client.Save(o.Context()).Err())
	o.server.Kill()
	return waiting
}

// settles waits until n deliveries have succeeded, and checks that none was lost or ran twice at
// the same time.
func (o *outage) settles(n int) {
	o.Helper()
	count := func() int {
		o.mu.Lock()
		defer o.mu.Unlock()
		return len(o.finished)
	}
	for seen := count(); seen < n; seen = count() {
		poll.Until(o.T, "another delivery to end", func() bool { return count() > seen })
	}
	history, err := o.store.History(o.Context(), store.HistoryFilter{Limit: 2 * n})
	o.must(err)
	succeeded := map[int64]bool{}
	for _, attempt := range history {
		if attempt.Outcome == "succeeded" {
			succeeded[attempt.DeliveryID] = true
		}
	}
	if len(succeeded) != n || count() != n || o.overlaps.Load() > 0 {
		o.Errorf("%d deliveries succeeded in %d runs, %d of them beside another run of the same delivery, want %d",
			len(succeeded), count(), o.overlaps.Load(), n)
	}
	if runs := o.tooMany.Load(); runs > 0 {
		o.Errorf("%d runs began while all slots were busy", runs)
	}
}

// Redis is killed while messages wait there, and comes back with them.
func TestRedisIsKilledAndReturns(t *testing.T) {
	t.Parallel()
	o := newOutage(t, true)
	o.run.Store(int64(5 * time.Millisecond))
	fired := 100
	o.fire(fired)
	// On a busy machine Redis can count as slow for a while. Then the messages wait in River.
	poll.Until(t, "messages to wait in Redis", func() bool {
		o.settles(fired)
		o.held.Lock() // otherwise fast workers leave no message
		defer o.held.Unlock()
		o.fire(300)
		fired += 300
		end := time.Now().Add(3 * time.Second)
		poll.Until(t, "the relay to send", func() bool { return o.waiting() > 0 || time.Now().After(end) })
		if o.waiting() == 0 {
			return false
		}
		o.kill()
		return true
	})
	o.fire(400)
	o.settles(fired + 400) // without Redis
	o.server.Start()
	o.fire(100)
	o.settles(fired + 500)
}
