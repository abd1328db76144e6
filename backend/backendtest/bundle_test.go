package backendtest

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/bubble"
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

func TestTimeoutsOnlyCountAsWarningsInSimulatedTime(t *testing.T) {
	logger, log := logtest.New()
	logger.Warn("cannot subscribe", "error", os.ErrDeadlineExceeded)
	logger.Error("cannot fetch", "error", context.DeadlineExceeded)
	logger.Warn("the first queue does not work", "error", "no answer within 1s")
	logger.Warn("stopped, because the database did not answer")
	logger.Warn("cannot decode")
	b := newTestBundle(Harness{}, log)
	if got := b.warnings(t); len(got) != 1 || !strings.Contains(got[0], "cannot decode") {
		t.Errorf("on the wall clock, the warnings are %q", got)
	}
	bubble.Test(t, func(t *testing.T) {
		if got := b.warnings(t); len(got) != 5 {
			t.Errorf("in simulated time, the warnings are %q", got)
		}
	})
}
