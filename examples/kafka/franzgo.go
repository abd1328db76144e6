package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/waybill-go/waybill"
)

type franzGo struct{ *kgo.Client }

// byKey hashes keys as franz-go does by default. If you use another hasher today, pass that instead of nil.
var byKey = kgo.StickyKeyPartitioner(nil).ForTopic("")

func (franzGo) Partition(key []byte, n int) int { return byKey.Partition(&kgo.Record{Key: key}, n) }

func newFranzGo(brokers ...string) (producer, error) {
	partition := func(r *kgo.Record, n int) int {
		if r.Key == nil {
			return int(r.Partition) % n
		}
		return byKey.Partition(r, n)
	}
	client, err := kgo.NewClient(
		kgo.SeedBrokers(brokers...),
		kgo.RecordPartitioner(kgo.BasicConsistentPartitioner(func(string) func(*kgo.Record, int) int { return partition })),
		kgo.DisableIdempotentWrite(),             // before v1.22.2, idempotent writes can lose records after a timeout
		kgo.RecordDeliveryTimeout(2*time.Second), // by default, it never reports an outage
		kgo.UnknownTopicRetries(0),               // Waybill retries
		kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }),
		kgo.MetadataMinAge(time.Second),
	)
	return franzGo{client}, err
}

func (f franzGo) Produce(ctx context.Context, messages []Message, deliveries []*waybill.Delivery) (int, error) {
	records, keyless := make([]*kgo.Record, len(messages)), rand.Int32() // one partition for all that have no key
	for i, m := range messages {
		id := kgo.RecordHeader{Key: "id", Value: []byte(deliveries[i].IdempotencyKey())}
		records[i] = &kgo.Record{Topic: m.Topic, Key: m.Key, Value: m.Value, Headers: []kgo.RecordHeader{id}, Partition: keyless}
	}
	sent, err := len(records), error(nil)
	for _, result := range f.ProduceSync(ctx, records...) { // the results can be in any order
		if result.Err != nil && slices.Contains(records[:sent], result.Record) {
			sent, err = slices.Index(records, result.Record), result.Err
		}
	}
	if errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) || errors.Is(err, kerr.InvalidRecord) {
		return sent, err // not Permanent, because another call's message may have been in the same batch
	}
	return sent, waybill.Unavailable(err) // nil stays nil
}
