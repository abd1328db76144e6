package asynq_test

import (
	"context"
	"errors"
	"flag"
	"sync"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
)

var inspectTasks = flag.Int("inspector-tasks", 10_000, "how many tasks the Inspector's benchmarks put into a queue")

// inspectMixes has how many of two tasks are recorded.
var inspectMixes = []struct {
	name     string
	recorded int
}{{"recorded", 2}, {"mixed", 1}, {"plain", 0}}

type listTasks func(asynq.TaskInspector, string, ...hibiken.ListOption) ([]*hibiken.TaskInfo, error)

var inspectStates = []struct {
	name string
	list listTasks
}{
	{"scheduled", asynq.TaskInspector.ListScheduledTasks}, {"pending", asynq.TaskInspector.ListPendingTasks},
	{"active", asynq.TaskInspector.ListActiveTasks}, {"retry", asynq.TaskInspector.ListRetryTasks},
	{"archived", asynq.TaskInspector.ListArchivedTasks}, {"completed", asynq.TaskInspector.ListCompletedTasks},
}

// BenchmarkInspector reads all tasks of a state in pages of 100, in turns with Asynq's Inspector, which reads as many
// plain tasks. It also calls Queues and GetQueueInfo, as a scrape of the metrics does.
func BenchmarkInspector(b *testing.B) {
	for _, state := range inspectStates {
		b.Run(state.name, func(b *testing.B) {
			n := *inspectTasks
			switch state.name {
			case "active":
				n = min(n, 1000) // each one takes a slot of the server
			case "archived":
				n = min(n, 9900) // Asynq's archive is full at 10,000
			}
			control := fillQueue(b, stores.SQLite(b, shared), state.name, n, 0)
			theirs := hibiken.NewInspectorFromRedisClient(control.redis)
			for _, kind := range stores.Kinds() {
				for _, mix := range inspectMixes {
					b.Run(kind.Name+"/"+mix.name, func(b *testing.B) {
						q := fillQueue(b, kind.New(b, shared), state.name, n, mix.recorded)
						var asynqTook, took, scrapeTook time.Duration
						for b.Loop() {
							asynqTook += readPages(b, theirs, control.name, state.list, n)
							took += readPages(b, q.inspector, q.name, state.list, n)
							began := time.Now()
							_, err := q.inspector.Queues()
							info, errInfo := q.inspector.GetQueueInfo(q.name)
							scrapeTook += time.Since(began)
							if err := errors.Join(err, errInfo); err != nil || info.Size != n {
								b.Fatalf("the queue is %+v: %v", info, err)
							}
						}
						b.ReportMetric(0, "ns/op")
						b.ReportMetric(asynqTook.Seconds()*1000/float64(b.N), "asynq-ms")
						b.ReportMetric(took.Seconds()*1000/float64(b.N), "waybill-ms")
						b.ReportMetric(float64(took)/float64(asynqTook), "times")
						b.ReportMetric(scrapeTook.Seconds()*1000/float64(b.N), "scrape-ms")
					})
				}
			}
		})
	}
}

func readPages(b *testing.B, inspector asynq.TaskInspector, queue string, list listTasks, want int) time.Duration {
	began, read := time.Now(), 0
	for page := 1; read == (page-1)*100; page++ {
		tasks, err := list(inspector, queue, hibiken.PageSize(100), hibiken.Page(page))
		if err != nil {
			b.Fatal(err)
		}
		read += len(tasks)
	}
	if read != want {
		b.Fatalf("the pages have %d tasks, want %d", read, want)
	}
	return time.Since(began)
}

type filledQueue struct {
	name      string
	redis     *redis.Client
	inspector *asynq.Inspector
}

// fillQueue brings n tasks into a state. Of each two, as many as given are recorded.
func fillQueue(b *testing.B, db *stores.Database, state string, n, recorded int) filledQueue {
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	st, redisURL := db.Open(waybill.NewRegistry("shop")), services.Redis(b)
	q := filledQueue{name: uniqueQueue(b), redis: connect(b, redisURL)}
	config := hibiken.Config{
		Queues: map[string]int{q.name: 1}, Concurrency: 100, TaskCheckInterval: checkInterval, LogLevel: hibiken.FatalLevel,
		RetryDelayFunc: func(int, error, *hibiken.Task) time.Duration { return time.Hour }, ShutdownTimeout: time.Second,
	}
	opts := []hibiken.Option{hibiken.Queue(q.name), hibiken.Retention(time.Hour)}
	switch state {
	case "active":
		config.Concurrency = n
	case "scheduled":
		opts = append(opts, hibiken.ProcessIn(time.Hour))
	}
	outbox, err := asynq.NewOutbox(st, connection{connect(b, redisURL)}, config, asynq.OutboxOptions{Logger: db.Logger})
	must(err)
	q.inspector, err = asynq.NewInspector(st, connection{q.redis})
	must(err)
	client, task := hibiken.NewClientFromRedisClient(q.redis), hibiken.NewTask("mail", []byte(`{"customer":1234}`), opts...)
	for done := 0; done < n; {
		tx, err := db.SQL().BeginTx(b.Context(), nil)
		must(err)
		for end := min(n, done+100); done < end; done++ {
			if done%2 < recorded {
				_, err = outbox.Enqueue(b.Context(), waybill.FromSQL(tx), task)
			} else {
				_, err = client.Enqueue(task)
			}
			must(err)
		}
		must(tx.Commit())
	}
	if state == "scheduled" || state == "pending" {
		return q
	}

	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = outbox.Run(ctx) })
	server := hibiken.NewServerFromRedisClient(connect(b, redisURL), config)
	must(server.Start(outbox.Handler(hibiken.HandlerFunc(func(context.Context, *hibiken.Task) error {
		if state == "active" {
			<-ctx.Done()
		}
		return map[string]error{"retry": errors.New("mail server busy"), "archived": hibiken.SkipRetry}[state]
	}))))
	b.Cleanup(func() {
		cancel()
		server.Shutdown()
		running.Wait()
	})
	for deadline := time.Now().Add(10 * time.Minute); time.Now().Before(deadline); time.Sleep(500 * time.Millisecond) {
		info, err := q.inspector.GetQueueInfo(q.name)
		must(err)
		if map[string]int{"active": info.Active, "retry": info.Retry, "archived": info.Archived, "completed": info.Completed}[state] == n {
			return q
		}
	}
	b.Fatalf("the tasks are not all %s", state)
	return q
}
