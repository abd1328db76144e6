package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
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
		kgo.ProducerLinger(5*time.Millisecond),   // gives Produce time to stop after an error
		kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }),
		kgo.MetadataMinAge(time.Second),
	)
	return franzGo{client}, err
}

// Produce stops at the first error. Otherwise franz-go could fail a call's first records while it is still being given
// the others, and then publish those.
//
// There is still a small chance that later messages of the same call overtake one that Kafka rejects, because the
// client reports the rejection while it is still accepting them. For messages of more than 1 MB, raise
// ProducerBatchMaxBytes.
func (f franzGo) Produce(ctx context.Context, messages []Message, deliveries []*waybill.Delivery) (int, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	errs, keyless := make([]error, len(messages)), rand.Int32() // one partition for all that have no key
	var waiting sync.WaitGroup
	for i, m := range messages {
		if errs[i] = ctx.Err(); errs[i] != nil {
			break
		}
		id := kgo.RecordHeader{Key: "id", Value: []byte(deliveries[i].IdempotencyKey())}
		record := &kgo.Record{Topic: m.Topic, Key: m.Key, Value: m.Value, Headers: []kgo.RecordHeader{id}, Partition: keyless}
		waiting.Add(1)
		f.Client.Produce(ctx, record, func(_ *kgo.Record, err error) {
			if errs[i] = err; err != nil {
				stop()
			}
			waiting.Done()
		})
	}
	waiting.Wait()
	sent := slices.IndexFunc(errs, func(err error) bool { return err != nil })
	if sent < 0 {
		return len(messages), nil
	}
	err := errs[sent]
	if errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) || errors.Is(err, kerr.InvalidRecord) {
		return sent, err // not Permanent, because another call's message may have been in the same batch
	}
	return sent, waybill.Unavailable(err)
}
