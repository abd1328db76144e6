package main

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/waybill-go/waybill"
)

type franzGo struct{ *kgo.Client }

func newFranzGo(broker string) (producer, error) {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(broker),
		kgo.RecordDeliveryTimeout(2*time.Second), // by default, it never reports an outage
		kgo.AllowIdempotentProduceCancellation(), // nor if the answer to a request was lost
		kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }),
		kgo.MetadataMinAge(time.Second),
	)
	return franzGo{client}, err
}

func (f franzGo) Produce(ctx context.Context, records []record) error {
	all := make([]*kgo.Record, len(records))
	for i, r := range records {
		all[i] = &kgo.Record{Topic: r.Topic, Key: r.Key, Value: r.Value, Headers: []kgo.RecordHeader{{Key: "id", Value: r.id}}}
	}
	err := f.ProduceSync(ctx, all...).FirstErr()
	switch code, _ := errors.AsType[*kerr.Error](err); code {
	case kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.InvalidTopicException:
		return waybill.Permanent(err)
	case kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.TopicAuthorizationFailed:
		return err
	}
	return waybill.Unavailable(err) // nil stays nil
}
