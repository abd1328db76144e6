package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/waybill-go/waybill"
)

type Message struct {
	Topic      string
	Key, Value []byte // any bytes, such as Protobuf
}

func declareOutbox(reg *waybill.Registry, publish func(context.Context, []Message) error) {
	waybill.Declare[Message](reg, "kafka.message")
	shard := waybill.KeyOf(func(m Message) string { return fmt.Sprint("shard-", crc32.ChecksumIEEE(m.Key)%64) })
	waybill.OnMany(reg, "kafka.publish", publish, waybill.Options{
		MaxEvents: 1000,
		Flow:      &waybill.Flow{Key: shard, Ordered: true},
	})
}

// record is a message with the value of its header "id", by which consumers recognize a copy.
type record struct {
	Message
	id []byte
}

// producer is one of the two clients. Your program only needs one.
type producer interface {
	// Produce returns when Kafka has acknowledged all records, or when none of them can still be sent. Its error is
	// waybill.Permanent if a record is at fault, and waybill.Unavailable if Kafka is. A missing or forbidden topic is an
	// ordinary error, so that Waybill finds the message and keeps retrying only that one.
	Produce(ctx context.Context, records []record) error
	Close()
}

// requestBytes is below Kafka's default limit for one batch.
const requestBytes = 900_000

// publisher sends a large call in parts, one after another. If a client had to divide it, a later part could succeed
// after an earlier one has failed.
func publisher(kafka producer) func(context.Context, []Message) error {
	return func(ctx context.Context, messages []Message) error {
		var part []record
		bytes := 0
		for i, d := range waybill.DeliveriesFrom(ctx) {
			if messages[i].Topic == "" { // the clients' errors for this look like an outage
				return waybill.Permanent(errors.New("the message doesn't have a topic"))
			}
			size := len(messages[i].Key) + len(messages[i].Value) + 100 // with the header
			if len(part) > 0 && bytes+size > requestBytes {
				if err := kafka.Produce(ctx, part); err != nil {
					return err
				}
				part, bytes = nil, 0
			}
			part, bytes = append(part, record{messages[i], []byte(d.IdempotencyKey())}), bytes+size
		}
		return kafka.Produce(ctx, part)
	}
}
