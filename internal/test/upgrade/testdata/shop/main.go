// Shop places orders and delivers them, until it gets SIGTERM. It has to compile with the last release
// too. At the end it prints the time of its slowest Fire.
//
//	shop DATABASE_URL REDIS_URL QUEUE BACKEND [features]
//
// BACKEND is that of the lane: asynq, river, local or the URL of RabbitMQ. With RabbitMQ, the shop also
// publishes each order through that Outbox. With features, it also uses schedules with keys and a shared rate.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	waybillamqp "github.com/waybill-go/waybill/backend/amqp"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/local"
	waybillriver "github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store/postgres"
)

type placed struct{ ID int64 }

var hasFeatures = len(os.Args) > 5

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	poolConfig := must(pgxpool.ParseConfig(os.Args[1]))
	poolConfig.MaxConns = 16
	pool := must(pgxpool.NewWithConfig(ctx, poolConfig))
	reg := waybill.NewRegistry("shop")
	reg.AddLane("default", waybill.LaneOptions{Queue: os.Args[3] + "-lane"})
	waybill.Declare[placed](reg, "order.placed")
	waybill.OnTx(reg, "stock", func(ctx context.Context, tx pgx.Tx, event placed) error {
		_, err := tx.Exec(ctx, "UPDATE orders SET reserved = reserved + 1 WHERE id = $1", event.ID)
		return err
	}, stockOptions())
	st := must(postgres.Open(ctx, pool, reg))
	if hasFeatures {
		declareReminders(reg, st)
	}

	redis, config := must(asynq.ParseRedisURI(os.Args[2])), asynq.Config{Concurrency: 4, Queues: map[string]int{os.Args[3]: 1}}
	outbox, server := must(waybillasynq.NewOutbox(st, redis, config)), asynq.NewServer(redis, config)
	must(0, server.Start(outbox.Handler(asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
		_, err := pool.Exec(ctx, "UPDATE orders SET mailed = mailed + 1 WHERE id = $1", string(task.Payload()))
		return err
	}))))

	var running sync.WaitGroup
	var publisher *waybillamqp.Outbox
	if strings.HasPrefix(os.Args[4], "amqp://") {
		publisher = must(waybillamqp.NewOutbox(st, os.Args[4]))
		running.Go(func() { must(0, publisher.Run(ctx)) })
	}
	running.Go(func() { must(0, outbox.Run(ctx)) })
	running.Go(func() { must(0, bridge.Run(ctx, st, openBackend(ctx, pool), bridge.Options{Slots: 4})) })
	slowest := make([]time.Duration, 3)
	for i := range slowest {
		running.Go(func() {
			for ctx.Err() == nil {
				slowest[i] = max(slowest[i], place(context.Background(), pool, st, outbox, publisher))
			}
		})
	}
	<-ctx.Done()
	server.Shutdown()
	running.Wait()
	fmt.Print(slices.Max(slowest))
}

func openBackend(ctx context.Context, pool *pgxpool.Pool) backend.TaskBackend {
	switch os.Args[4] {
	case "asynq":
		return must(waybillasynq.Open(os.Args[2]))
	case "river":
		must(waybillriver.Migrate(ctx, pool))
		return must(waybillriver.Open(ctx, pool))
	case "local":
		return local.New()
	}
	return must(waybillamqp.Open(os.Args[4]))
}

// place places an order while the shop is open, and returns the time of its Fire.
func place(
	ctx context.Context, pool *pgxpool.Pool, st *postgres.Store, outbox *waybillasynq.Outbox, publisher *waybillamqp.Outbox,
) (took time.Duration) {
	tx := must(pool.Begin(ctx))
	for _, id := range must(pgx.CollectRows(must(tx.Query(ctx, "INSERT INTO orders SELECT FROM open RETURNING id")), pgx.RowTo[int64])) {
		if hasFeatures {
			scheduleReminder(ctx, st, tx, id)
		}
		began := time.Now()
		must(st.Fire(ctx, tx, placed{id}))
		took = time.Since(began)
		must(outbox.Enqueue(ctx, tx, asynq.NewTask("mail", fmt.Append(nil, id)), asynq.Queue(os.Args[3])))
		if publisher != nil {
			must(0, publisher.Publish(ctx, tx, "", "orders", true, false, amqp.Publishing{Body: fmt.Append(nil, id)}))
		}
	}
	time.Sleep(30 * time.Millisecond) // the rest of the request, so that some transaction always has locks
	must(0, tx.Commit(ctx))
	return took
}
