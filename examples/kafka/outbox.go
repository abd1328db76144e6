package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"time"
	"unicode/utf8"

	"github.com/waybill-go/waybill"
)

// Make shards a multiple of each topic's number of partitions. Then a shard only writes to one partition.
const shards = 48

// Message is what you fire to publish one record.
//
// If you have fired messages with a misspelled Topic, have Produce replace the wrong name with the right one, and only
// correct the code that fires them afterwards. New messages can overtake any that are still pending at that point. To
// drop them instead, cancel each shard, including keyless-0 to keyless-15 if some have a nil key:
//
//	for n in $(seq 0 47); do bridge cancel --all --running --yes --target invoces/$n; done
type Message struct {
	Topic      string
	Key, Value []byte // any bytes; a message with a nil Key isn't kept in order
}

// MarshalJSON adds copies that an operator can search and read, because Key and Value are stored as base64.
// They make a JSON message take nearly twice the space, so delete this method if you don't need them.
func (m Message) MarshalJSON() ([]byte, error) {
	stored := map[string]any{"Topic": m.Topic, "Key": m.Key, "Value": m.Value, "KeyText": string(m.Key)}
	if json.Valid(m.Value) && utf8.Valid(m.Value) {
		stored["JSON"] = json.RawMessage(m.Value)
	}
	return json.Marshal(stored)
}

type producer interface {
	// Partition is your partitioner. It picks one of n partitions for a key.
	Partition(key []byte, n int) int
	// Produce waits for Kafka. If it fails, sent is the number of messages before the first one that failed.
	Produce(ctx context.Context, messages []Message, deliveries []*waybill.Delivery) (sent int, err error)
	Close()
}

func declareOutbox(reg *waybill.Registry, shard func(Message) string, publish func(context.Context, []Message) error) {
	waybill.Declare[Message](reg, "kafka.message")
	waybill.OnMany(reg, "kafka.publish", publish, waybill.Options{
		MaxEvents: 1000,
		Lease:     20 * time.Second, // behind PgBouncer, a killed replica keeps its shards for this long
		Timeout:   time.Minute,
		Flow:      &waybill.Flow{Key: waybill.KeyOf(shard), Ordered: true},
	})
}

// sharder groups keys into shards, because all the messages of a call have to have the same ordering key. If that were
// the Kafka key, most calls would have a single message. It uses your partitioner, so all the keys of a shard belong to
// the same partition. Each call of a keyless shard goes to a random partition, so a retry can avoid one that is
// failing.
func sharder(kafka producer) func(Message) string {
	return func(m Message) string {
		if m.Key == nil {
			return fmt.Sprint(m.Topic, "/keyless-", rand.N(16))
		}
		return fmt.Sprint(m.Topic, "/", kafka.Partition(m.Key, shards))
	}
}

// publisher sends a call in parts that each fit in one of Kafka's batches. If the client had to divide them, a later
// batch could succeed after an earlier one has failed.
func publisher(kafka producer) func(context.Context, []Message) error {
	return func(ctx context.Context, messages []Message) error {
		deliveries := waybill.DeliveriesFrom(ctx)
		isRetry := !deliveries[0].DeferredAt.IsZero() // then the first message goes alone, which avoids most copies
		for start, end := 0, 0; start < len(messages); start = end {
			for bytes := 0; end < len(messages); end++ {
				bytes += len(messages[end].Key) + len(messages[end].Value) + 100 // with the header
				if end > start && (bytes > 900_000 || isRetry && start == 0) {
					break
				}
			}
			if sent, err := kafka.Produce(ctx, messages[start:end], deliveries[start:end]); err != nil {
				err = fmt.Errorf("topic %s: %w", messages[start+sent].Topic, err)
				if start+sent == 0 {
					return err // if one message is at fault, Waybill splits the call to find it
				}
				return waybill.Except(ctx, map[int]error{start + sent: err})
			}
		}
		return nil
	}
}
