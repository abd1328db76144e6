// Command rabbitmq is the shop's own RabbitMQ consumer. It runs Waybill's deliveries beside the shop's other jobs.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	amqp "github.com/rabbitmq/amqp091-go"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/examples/consumer/internal/shop"
	"github.com/waybill-go/waybill/worker"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	pool, err := pgxpool.New(ctx, os.Getenv("WAYBILL_STORE"))
	if err != nil {
		log.Fatal(err)
	}
	defer pool.Close()
	if err := shop.WithWorker(ctx, pool, consume); err != nil {
		log.Fatal(err)
	}
}

// consume reconnects until ctx ends, because amqp091 doesn't do that by itself.
func consume(ctx context.Context, w *worker.Worker, queues []string) error {
	for ctx.Err() == nil {
		if err := consumeConnection(ctx, w, queues); err != nil {
			log.Printf("reconnecting to RabbitMQ: %v", err)
			time.Sleep(time.Second)
		}
	}
	return nil
}

func consumeConnection(ctx context.Context, w *worker.Worker, queues []string) error {
	connection, err := amqp.Dial(os.Getenv("WAYBILL_BACKEND"))
	if err != nil {
		return err
	}
	defer connection.Close()
	group, ctx := errgroup.WithContext(ctx)
	report := func([]byte) error {
		log.Print("report written")
		return nil
	}
	group.Go(func() error { return consumeQueue(ctx, connection, "reports", report) })

	// Add these lines to your own consumer.
	deliver := func(body []byte) error {
		var message waybill.Message
		if err := json.Unmarshal(body, &message); err != nil {
			return err
		}
		return w.Deliver(ctx, message)
	}
	for _, queue := range queues {
		group.Go(func() error { return consumeQueue(ctx, connection, queue, deliver) })
	}

	return group.Wait()
}

// consumeQueue also acknowledges a message whose handler has failed. That is safe for Waybill's messages, because a
// relay sends them again, but your own jobs probably need a retry.
func consumeQueue(ctx context.Context, connection *amqp.Connection, queue string, handle func(body []byte) error) error {
	channel, err := connection.Channel()
	if err != nil {
		return err
	}
	defer channel.Close()
	_, err = channel.QueueDeclare(queue, true, false, false, false, amqp.Table{"x-queue-type": "quorum"})
	if err := errors.Join(err, channel.Qos(shop.Slots, 0, false)); err != nil {
		return err
	}
	messages, err := channel.ConsumeWithContext(ctx, queue, "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	for message := range messages {
		running.Go(func() {
			if err := errors.Join(handle(message.Body), message.Ack(false)); err != nil {
				log.Printf("handle a message from %s: %v", queue, err)
			}
		})
	}
	running.Wait()
	if ctx.Err() == nil {
		return fmt.Errorf("consume %s: the channel has closed", queue)
	}
	return nil
}
