// Command rabbitmq is the shop's own RabbitMQ consumer. It runs Waybill's deliveries beside the shop's other jobs.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	amqp "github.com/rabbitmq/amqp091-go"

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

func consume(ctx context.Context, w *worker.Worker, queues []string) error {
	var consumers sync.WaitGroup
	report := func([]byte) error {
		log.Print("report written")
		return nil
	}
	consumers.Go(func() { consumeQueue(ctx, "reports", report) })

	// Add these lines to your own consumer.
	deliver := func(body []byte) error {
		var message waybill.Message
		if err := json.Unmarshal(body, &message); err != nil {
			return err
		}
		return w.Deliver(ctx, message)
	}
	for _, queue := range queues {
		consumers.Go(func() { consumeQueue(ctx, queue, deliver) })
	}

	consumers.Wait()
	return nil
}

// consumeQueue reconnects until ctx ends, because amqp091 doesn't do that by itself. Running handlers outlive their
// connection, so that a long one doesn't delay the next connection.
func consumeQueue(ctx context.Context, queue string, handle func(body []byte) error) {
	var running sync.WaitGroup
	defer running.Wait()
	for ctx.Err() == nil {
		if err := consumeConnection(ctx, queue, &running, handle); err != nil {
			log.Printf("reconnecting to the queue %s: %v", queue, err)
			time.Sleep(time.Second)
		}
	}
}

// consumeConnection also acknowledges a message whose handler has failed. That is safe for Waybill's messages, because a
// relay sends them again, but your own jobs probably need a retry.
func consumeConnection(ctx context.Context, queue string, running *sync.WaitGroup, handle func(body []byte) error) error {
	connection, err := amqp.Dial(os.Getenv("WAYBILL_BACKEND"))
	if err != nil {
		return err
	}
	defer connection.Close()
	channel, err := connection.Channel()
	if err != nil {
		return err
	}
	_, err = channel.QueueDeclare(queue, true, false, false, false, amqp.Table{"x-queue-type": "quorum"})
	if err := errors.Join(err, channel.Qos(shop.Slots, 0, false)); err != nil {
		return err
	}
	messages, err := channel.ConsumeWithContext(ctx, queue, "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	for message := range messages {
		running.Go(func() {
			if err := errors.Join(handle(message.Body), message.Ack(false)); err != nil {
				log.Printf("handle a message from %s: %v", queue, err)
			}
		})
	}
	if ctx.Err() == nil {
		return errors.New("the channel has closed")
	}
	running.Wait() // the handlers need the connection for their acknowledgements
	return nil
}
