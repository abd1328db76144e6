//go:build system || soak

package main

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	hibiken "github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

// This is the advice of docs/performance.md. The deliveries of all databases have the same ids.
func TestSeveralDatabasesShareARedisCluster(t *testing.T) {
	t.Parallel()
	const databases, events = 3, 20
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cluster := services.OwnRedisCluster(t)
	queue, err := asynq.Open(cluster.URL, asynq.Options{Logger: log})
	must(err)
	defer queue.Close()
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	defer stop()

	var mu sync.Mutex
	got, want := map[string]int{}, map[string]int{}
	ran := func(payload []byte) error {
		mu.Lock()
		defer mu.Unlock()
		got[string(payload)]++
		return nil
	}
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{Key: "mail", Event: "placed", Run: func(_ context.Context, d *waybill.Delivery) error { return ran(d.Event.Payload) }})
	var handler hibiken.Handler = hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error { return ran(task.Payload()) })
	redis := hibiken.RedisClusterClientOpt{Addrs: services.Addrs(cluster.Nodes), Password: cluster.Password, TLSConfig: cluster.TLS.Client}
	config := hibiken.Config{Queues: map[string]int{}, LogLevel: hibiken.FatalLevel, TaskCheckInterval: 50 * time.Millisecond}
	pools := map[string]*pgxpool.Pool{}
	for i := range databases {
		pool, err := pgxpool.New(ctx, services.Postgres(t))
		must(err)
		t.Cleanup(pool.Close)
		options := postgres.Options{Namespace: fmt.Sprint("shop", i), Logger: log}
		pools[options.Namespace] = pool
		_, err = postgres.Migrate(ctx, pool, options)
		must(err)
		st, err := postgres.Open(ctx, pool, reg, options)
		must(err)
		config.Queues[options.Namespace] = 1
		outbox, err := asynq.NewOutbox(st, redis, hibiken.Config{Queues: map[string]int{options.Namespace: 1}}, asynq.OutboxOptions{Logger: log})
		must(err)
		handler = outbox.Handler(handler)
		running.Go(func() { _ = outbox.Run(ctx) }) // a failure leaves deliveries owed
		running.Go(func() { _ = bridge.Run(ctx, st, queue, bridge.Options{Logger: log}) })
		for n := range events {
			event, task := fmt.Sprintf(`"event %d of %d"`, n, i), fmt.Sprintf("task %d of %d", n, i)
			want[event], want[task] = 1, 1
			_, err = st.FireNow(ctx, waybill.Event{Name: "placed", Payload: []byte(event)})
			must(err)
			_, err = outbox.EnqueueNow(ctx, hibiken.NewTask("mail", []byte(task)), hibiken.Queue(options.Namespace))
			must(err)
		}
	}
	server := hibiken.NewServer(redis, config)
	must(server.Start(handler))
	defer server.Shutdown()

	for namespace, pool := range pools {
		for owed := true; owed; time.Sleep(20 * time.Millisecond) {
			must(pool.QueryRow(ctx, `SELECT EXISTS (SELECT FROM `+namespace+`.delivery)`).Scan(&owed))
		}
	}
	mu.Lock()
	defer mu.Unlock()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("runs (-want +got):\n%s", diff)
	}
}
