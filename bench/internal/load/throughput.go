package load

import (
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// Deliver measures a relay and a worker, from the first fire to the last ack.
func (l Load) Deliver(ctx context.Context, q Queue) (Sample, error) { return l.rate(ctx, q, deliver) }

// QueueAlone measures Enqueue and Consume of Waybill's adapter, without a store.
func (l Load) QueueAlone(ctx context.Context, q Queue) (Sample, error) {
	return l.rate(ctx, q, queueAlone)
}

// SQLAlone measures fire, claim, take and ack in full batches, without a queue.
func (l Load) SQLAlone(ctx context.Context) (Sample, error) { return l.rate(ctx, Local, sqlAlone) }

func (l Load) rate(ctx context.Context, q Queue, f func(context.Context, *lane) (time.Duration, error)) (Sample, error) {
	return l.measure(ctx, func(ctx context.Context, r *run) (Sample, error) {
		lane, err := r.openLane(ctx, q)
		if err != nil {
			return nil, err
		}
		return r.sample(ctx, func() (time.Duration, error) { return f(ctx, lane) })
	})
}

func deliver(ctx context.Context, l *lane) (took time.Duration, err error) {
	acks := newCountdown(l.Jobs)
	err = l.serve(ctx, acks.count, func(ctx context.Context) error {
		began := time.Now()
		if err := l.fire(ctx); err != nil {
			return err
		}
		err := acks.wait(ctx)
		took = time.Since(began)
		return err
	})
	return took, err
}

// fire fires all events on two connections.
func (l *lane) fire(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, n := range []int{l.Jobs / 2, l.Jobs - l.Jobs/2} {
		group.Go(func() error {
			for ; n > 0; n -= batch {
				events := make([]any, min(batch, n))
				for i := range events {
					events[i] = l.event(n - i)
				}
				if _, err := l.store.FireAll(ctx, events...); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

// event returns an event with its number. A generated payload has 300 bytes.
func (l Load) event(n int) waybill.Event {
	if l.Payloads != nil {
		return waybill.Event{Name: name, Payload: fmt.Appendf(nil, `{"n":%d,"data":%s}`, n, l.Payloads[n%len(l.Payloads)])}
	}
	start := fmt.Sprintf(`{"n":%d,"text":"`, n)
	return waybill.Event{Name: name, Payload: []byte(start + strings.Repeat("x", 298-len(start)) + `"}`)}
}

func queueAlone(ctx context.Context, l *lane) (took time.Duration, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	received := newCountdown(l.Jobs)
	began := time.Now()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		return l.queue.Consume(ctx, l.queueName(), l.Slots, func(context.Context, waybill.Message) error {
			received.count()
			return nil
		})
	})
	group.Go(func() error {
		defer stop()
		for id := 1; id <= l.Jobs; {
			messages := make([]waybill.Message, min(batch, l.Jobs-id+1))
			for i := range messages {
				messages[i] = waybill.Message{DeliveryID: int64(id), ClaimedBy: "bench", ClaimedAt: began}
				id++
			}
			if err := l.queue.Enqueue(ctx, l.queueName(), messages); err != nil {
				return err
			}
		}
		err := received.wait(ctx)
		took = time.Since(began)
		return err
	})
	err = group.Wait()
	return took, err
}

func sqlAlone(ctx context.Context, l *lane) (time.Duration, error) {
	const workers = 4
	claimed := make(chan []waybill.Message, workers)
	began := time.Now()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return l.fire(ctx) })
	group.Go(func() error { return l.claim(ctx, claimed) })
	for range workers {
		group.Go(func() error {
			for messages := range claimed {
				if err := l.takeAndAck(ctx, messages); err != nil {
					return err
				}
			}
			return nil
		})
	}
	err := group.Wait()
	return time.Since(began), err
}

func (l *lane) claim(ctx context.Context, claimed chan<- []waybill.Message) error {
	defer close(claimed)
	request := store.ClaimRequest{Relay: "bench relay", Receivers: []string{name}, Limit: batch, Lease: time.Minute}
	for left := l.Jobs; left > 0; {
		rows, err := l.store.Claim(ctx, request)
		if err != nil {
			return err
		}
		if len(rows) == 0 { // nothing is due yet
			time.Sleep(time.Millisecond)
			continue
		}
		left -= len(rows)
		messages := make([]waybill.Message, len(rows))
		for i, row := range rows {
			messages[i] = row.Message
		}
		select {
		case claimed <- messages:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

func (l *lane) takeAndAck(ctx context.Context, messages []waybill.Message) error {
	taken, err := waybill.Take(ctx, l.store, waybill.TakeRequest{Worker: "bench worker", Messages: messages})
	if err != nil {
		return err
	}
	acks := make([]store.Ack, len(taken))
	for i, answer := range taken {
		if answer.Refusal != "" {
			return fmt.Errorf("delivery %d was refused: %s", answer.Message.DeliveryID, answer.Refusal)
		}
		acks[i] = store.Ack{Message: answer.Delivery.Claim(), Status: waybill.Succeeded}
	}
	results, err := l.store.Ack(ctx, acks)
	for i, result := range results {
		if result != store.Recorded {
			return fmt.Errorf("the ack of delivery %d was not recorded: %s", acks[i].DeliveryID, result)
		}
	}
	return err
}
