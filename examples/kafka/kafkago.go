package main

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/segmentio/kafka-go"

	"github.com/waybill-go/waybill"
)

type kafkaGo struct {
	broker    string
	transport *kafka.Transport // has the connections
}

func newKafkaGo(broker string) producer {
	// A transport that starts during an outage keeps returning its error until it next reads the metadata.
	return kafkaGo{broker, &kafka.Transport{MetadataTTL: time.Second}}
}

func (k kafkaGo) Close() { k.transport.CloseIdleConnections() }

// Produce has its own Writer. A shared one can spread a call over two batches, and sends the second even if the first
// has failed. It also keeps sending after its caller has given up, whereas Close waits.
func (k kafkaGo) Produce(ctx context.Context, records []record) error {
	writer := &kafka.Writer{
		Addr: kafka.TCP(k.broker), Transport: k.transport,
		Balancer:     kafka.Murmur2Balancer{}, // the default ignores keys; keep the one that you use today
		RequiredAcks: kafka.RequireAll,        // the default doesn't wait for the broker
		BatchSize:    len(records),
		BatchTimeout: time.Millisecond, // the default waits a second for more records
		MaxAttempts:  1,                // Waybill retries
		WriteTimeout: 5 * time.Second,
	}
	defer writer.Close()
	all := make([]kafka.Message, len(records))
	for i, r := range records {
		all[i] = kafka.Message{Topic: r.Topic, Key: r.Key, Value: r.Value, Headers: []kafka.Header{{Key: "id", Value: r.id}}}
	}
	err := writer.WriteMessages(ctx, all...)
	if each, ok := errors.AsType[kafka.WriteErrors](err); ok {
		err = cmp.Or(each...)
	}
	switch code, _ := errors.AsType[kafka.Error](err); code {
	case kafka.MessageSizeTooLarge, kafka.RecordListTooLarge, kafka.InvalidRecord, kafka.InvalidTopic:
		return waybill.Permanent(err)
	case kafka.UnknownTopicOrPartition, kafka.TopicAuthorizationFailed:
		return err
	}
	return waybill.Unavailable(err) // nil stays nil
}
