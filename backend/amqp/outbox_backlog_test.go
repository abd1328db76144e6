package amqp_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// lateAck holds the first Ack until the next claim, and then reports locked rows.
type lateAck struct {
	store.Store
	batches, acks atomic.Int64
	next          chan struct{}
	overlapped    atomic.Bool
}

func (l *lateAck) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	rows, err := l.Store.Claim(ctx, request)
	if len(rows) > 0 && l.batches.Add(1) == 2 {
		close(l.next)
	}
	return rows, err
}

func (l *lateAck) Ack(ctx context.Context, acks []store.Ack) ([]store.AckResult, error) {
	if l.acks.Add(1) > 1 {
		return l.Store.Ack(ctx, acks)
	}
	select {
	case <-l.next:
		l.overlapped.Store(true)
	case <-ctx.Done():
	}
	results := make([]store.AckResult, len(acks))
	for i := range results {
		results[i] = store.Busy
	}
	return results, nil
}

// Outcomes are recorded beside the next claim. If that fails, each message still arrives once and in order.
func TestOutboxBacklog(t *testing.T) {
	t.Parallel()
	const total = 1500
	s := newShop(t, services.RabbitMQ(t), openPostgres(t, services.Postgres(t)))
	for transaction := range total / 100 {
		s.placeNumbered(transaction, 100)
	}
	st := &lateAck{Store: s.open(), next: make(chan struct{})}
	stop := s.run(s.newOutbox(st))
	for i := range total {
		s.want(fmt.Sprintf("%d/%d", i/100, i%100))
	}
	stop()
	if failed := s.settled(); len(failed) > 0 || !st.overlapped.Load() {
		t.Errorf("%d messages failed; claimed during an ack: %t", len(failed), st.overlapped.Load())
	}
}
