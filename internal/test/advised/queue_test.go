package advised

import (
	"context"
	"errors"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/gated"
)

// sharedQueue is a queue that all workers use.
type sharedQueue chan waybill.Message

func (q sharedQueue) Enqueue(_ context.Context, _ string, messages []waybill.Message) error {
	for _, message := range messages {
		select {
		case q <- message:
		default:
			return errors.New("the queue is full")
		}
	}
	return nil
}

func (q sharedQueue) Consume(ctx context.Context, _ string, slots int, handle backend.Handler) error {
	return gated.Consume(ctx, q, slots, handle)
}

func (q sharedQueue) Depth(context.Context, string) (backend.Depth, error) {
	return backend.Depth{Ready: new(len(q))}, nil
}
