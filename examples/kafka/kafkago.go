package main

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/segmentio/kafka-go"

	"github.com/waybill-go/waybill"
)

type kafkaGo struct {
	brokers   []string
	transport *kafka.Transport // don't lower its MetadataTTL, which is also the timeout for reading the metadata
}

func newKafkaGo(brokers ...string) (producer, error) {
	return kafkaGo{brokers, &kafka.Transport{}}, nil
}

func (k kafkaGo) Close() { k.transport.CloseIdleConnections() }

// Partition hashes keys as the Java client does. Keep the balancer that you use today.
func (kafkaGo) Partition(key []byte, n int) int {
	partitions := make([]int, n)
	for i := range partitions {
		partitions[i] = i
	}
	return kafka.Murmur2Balancer{}.Balance(kafka.Message{Key: key}, partitions...)
}

// Produce has its own Writer. A shared one can spread a call over two batches, and sends the second even if the first
// has failed. It also keeps sending after its caller has given up, whereas Close waits.
func (k kafkaGo) Produce(ctx context.Context, messages []Message, deliveries []*waybill.Delivery) (sent int, err error) {
	keyless := rand.Int() // one partition for all messages that have no key
	writer := &kafka.Writer{
		Addr: kafka.TCP(k.brokers...), Transport: k.transport,
		Balancer: kafka.BalancerFunc(func(m kafka.Message, partitions ...int) int {
			if m.Key == nil {
				return keyless % len(partitions)
			}
			return k.Partition(m.Key, len(partitions))
		}),
		RequiredAcks:           kafka.RequireAll, // the default doesn't wait for the broker
		BatchSize:              len(messages),
		BatchBytes:             math.MaxInt32,    // the broker decides what is too large
		BatchTimeout:           time.Millisecond, // the default waits a second for more messages
		MaxAttempts:            1,                // Waybill retries
		WriteTimeout:           5 * time.Second,
		AllowAutoTopicCreation: false, // before v0.4.31, a misspelled topic was created
	}
	defer writer.Close()
	all := make([]kafka.Message, len(messages))
	for i, m := range messages {
		id := kafka.Header{Key: "id", Value: []byte(deliveries[i].IdempotencyKey())}
		all[i] = kafka.Message{Topic: m.Topic, Key: m.Key, Value: m.Value, Headers: []kafka.Header{id}}
	}
	err = writer.WriteMessages(ctx, all...)
	if each, ok := errors.AsType[kafka.WriteErrors](err); ok {
		sent = slices.IndexFunc(each, func(err error) bool { return err != nil })
		err = each[sent]
	}
	if errors.Is(err, kafka.MessageSizeTooLarge) || errors.Is(err, kafka.RecordListTooLarge) || errors.Is(err, kafka.InvalidRecord) {
		return sent, err
	}
	return sent, waybill.Unavailable(err) // nil stays nil
}
