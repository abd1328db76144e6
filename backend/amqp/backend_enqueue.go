package amqp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/base/stored"
)

const (
	// batchSize is the number of messages that wait for their confirms together. A quorum
	// queue is hardly faster with more.
	batchSize = 500
	// A new quorum queue refuses messages until it has a leader. So refused messages are
	// published up to 3 times.
	publishTries = 3
	publishWait  = 200 * time.Millisecond
)

// Enqueue publishes the messages and waits until RabbitMQ has confirmed them. Messages are
// rejected if the queue is full or was deleted. Messages without a confirm may be in the
// queue.
func (b *Backend) Enqueue(ctx context.Context, queue string, messages []waybill.Message) error {
	if len(messages) == 0 {
		return nil
	}
	var result backend.EnqueueError
	err := b.publishers.use(ctx, func(p *publisher) { p.enqueue(ctx, queue, messages, &result) })
	if err != nil {
		result = backend.EnqueueError{Err: err, NotSent: messages}
	}
	if result.Err == nil && result.Rejected == nil {
		return nil
	}
	return &result
}

// enqueue adds failed messages to result.
func (p *publisher) enqueue(
	ctx context.Context, queue string, messages []waybill.Message, result *backend.EnqueueError,
) {
	defer p.abandonWith(ctx)()
	result.Err = p.prepare(ctx, queue)
	for batch := range slices.Chunk(messages, batchSize) {
		if result.Err != nil {
			result.NotSent = append(result.NotSent, batch...)
			continue
		}
		p.enqueueBatch(ctx, queue, batch, result)
	}
}

var (
	errRefused = errors.New(stored.QueueRefused)
	errNoQueue = errors.New("RabbitMQ returned the message: the queue does not exist")
)

func (p *publisher) enqueueBatch(
	ctx context.Context, queue string, batch []waybill.Message, result *backend.EnqueueError,
) {
	publishings := make([]*publishing, len(batch))
	for i, message := range batch {
		publishings[i] = messagePublishing(queue, message)
	}
	result.Err = p.publish(ctx, publishings)
	rejected := 0
	reject := func(message waybill.Message, err error) {
		rejected++
		result.Rejected = append(result.Rejected, backend.Rejection{Message: message, Err: err})
	}
	for i, published := range publishings {
		switch published.outcome {
		case unsent:
			result.NotSent = append(result.NotSent, batch[i])
		case returned:
			p.declared[queue] = false
			reject(batch[i], errNoQueue)
		case refused:
			reject(batch[i], errRefused)
		}
	}
	if rejected == len(batch) && result.Err == nil {
		result.Err = result.Rejected[len(result.Rejected)-1].Err // the next batch would be rejected too
	}
}

func messagePublishing(queue string, message waybill.Message) *publishing {
	body, _ := json.Marshal(message) // it has only a number, text and a time
	// The default exchange always exists. Without the flag mandatory, RabbitMQ would confirm
	// messages to a missing queue.
	return &publishing{exchange: "", key: queue, mandatory: true, Publishing: amqp.Publishing{
		ContentType: "application/json", DeliveryMode: amqp.Persistent,
		MessageId: fmt.Sprintf("%d/%s", message.DeliveryID, message.ClaimedAt.Format(time.RFC3339Nano)),
		Timestamp: time.Now(), Body: body,
	}}
}
