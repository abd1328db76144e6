// Command program is the API or the worker of a service. All services that run it declare the same names, and it prints a
// line for each job, with the service that has run it and the one that has asked for it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os/signal"
	"syscall"
	"time"

	"github.com/hibiken/asynq"
	"github.com/rabbitmq/amqp091-go"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/connect/wire"
)

var (
	service  = flag.String("service", "", "its name")
	storeURL = flag.String("store", "", "URL of the database")
	redisURL = flag.String("redis", "", "URL of the service's Redis")
	amqpURL  = flag.String("amqp", "", "URL of the service's RabbitMQ")
	own      = flag.String("own", "", "name of the receiver that no other service has")
	orders   = flag.Int("orders", 0, "place that many orders and exit, as the API")
)

type (
	placed struct{ From string }
	paid   struct{ From string }
	due    struct{ From string }
)

func ran(job, from string) error {
	fmt.Printf("%s ran %s of %s\n", *service, job, from)
	return nil
}

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

func registry() *waybill.Registry {
	reg := waybill.NewRegistry(*service)
	waybill.Declare[placed](reg, "order.placed")
	waybill.Declare[paid](reg, "order.paid")
	waybill.Declare[due](reg, "cleanup.due")
	if *orders == 0 {
		waybill.On(reg, "mail", func(_ context.Context, e placed) error { return ran("mail", e.From) })
		waybill.On(reg, *own, func(_ context.Context, e paid) error { return ran("payment", e.From) })
		waybill.On(reg, *own+".cleanup", func(_ context.Context, e due) error { return ran("cleanup", e.From) })
		waybill.Every(reg, "cleanup", "@every 1s", func(time.Time) due { return due{*service} })
	}
	return reg
}

func run(ctx context.Context) error {
	st, closeStore, err := wire.OpenStore(ctx, wire.StoreOptions{URL: *storeURL, Registry: registry()})
	if err != nil {
		return err
	}
	defer closeStore()
	redis, err := asynq.ParseRedisURI(*redisURL)
	if err != nil {
		return err
	}
	config := asynq.Config{Concurrency: 4}
	tasks, err := waybillasynq.NewOutbox(st, redis, config)
	if err != nil {
		return err
	}
	messages, err := amqp.NewOutbox(st, *amqpURL)
	if err != nil {
		return err
	}
	if *orders > 0 {
		for range *orders {
			_, fireErr := st.FireAll(ctx, placed{*service})
			_, enqueueErr := tasks.TxOptional().EnqueueContext(ctx, asynq.NewTask("email:send", []byte(*service)))
			publishErr := messages.PublishNow(ctx, "", "out", true, false, amqp091.Publishing{Body: []byte(*service)})
			if err := errors.Join(fireErr, enqueueErr, publishErr); err != nil {
				return err
			}
		}
		return tasks.Close()
	}
	inbox, err := amqp.NewInbox(st, *amqpURL, "in", func(message amqp091.Delivery) (any, error) {
		if string(message.Body) == "junk" {
			return nil, fmt.Errorf("%s can't read it", *service)
		}
		return waybill.Envelope{Event: paid{*service}, DedupeKey: message.MessageId}, nil
	})
	if err != nil {
		return err
	}
	server := tasks.NewServer(redis, config)
	handle := func(_ context.Context, task *asynq.Task) error { return ran("task", string(task.Payload())) }
	if err := server.Start(tasks.Handler(asynq.HandlerFunc(handle))); err != nil {
		return err
	}
	defer server.Shutdown()
	group, ctx := errgroup.WithContext(ctx)
	for _, run := range []func(context.Context) error{tasks.Run, messages.Run, inbox.Run} {
		group.Go(func() error { return run(ctx) })
	}
	group.Go(func() error { return bridge.Run(ctx, st, local.New()) })
	return group.Wait()
}
