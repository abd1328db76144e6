package backendtest

import (
	"context"
	"encoding/json"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/logtest"
)

// channelQueue logs a warning in its own words.
type channelQueue struct {
	bodies chan []byte
	log    *slog.Logger
}

func (q channelQueue) Enqueue(_ context.Context, _ string, messages []waybill.Message) error {
	for _, message := range messages {
		body, err := json.Marshal(message)
		if err != nil {
			return err
		}
		q.bodies <- body
	}
	return nil
}

func (q channelQueue) Consume(ctx context.Context, _ string, _ int, handle backend.Handler) error {
	q.log.Warn("reconnected")
	for {
		select {
		case <-ctx.Done():
			return nil
		case body := <-q.bodies:
			var message waybill.Message
			if err := json.Unmarshal(body, &message); err != nil {
				q.log.Warn(`cannot decode a "message"`, "error", err)
			} else {
				_ = handle(ctx, message)
			}
		}
	}
}

func TestWarningsCanHaveAnyWords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logger, log := logtest.New()
		queue := channelQueue{make(chan []byte, 100), logger}
		inject := func(_ *testing.T, body []byte) { queue.bodies <- body }
		notAMessage(t, newTestBundle(Harness{Backend: queue, Inject: inject}, log))
	})
}
