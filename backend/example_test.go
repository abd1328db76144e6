package backend_test

import (
	"context"
	"log/slog"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
)

// logged wraps a queue, and logs what the relays send to it.
type logged struct{ backend.TaskBackend }

func (l logged) Enqueue(ctx context.Context, queue string, messages []waybill.Message) error {
	slog.InfoContext(ctx, "enqueue", "queue", queue, "messages", len(messages))
	return l.TaskBackend.Enqueue(ctx, queue, messages)
}

// Unwrap lets Waybill find the optional interfaces of the inner queue.
func (l logged) Unwrap() backend.TaskBackend { return l.TaskBackend }

// Relays send to the second queue while the first is down, and log each call to either of them.
func Example() {
	var first, second backend.TaskBackend // such as the results of asynq.Open and river.Open

	queue := backend.Failover(logged{first}, logged{second})
	_ = queue // pass it to bridge.Run
}
