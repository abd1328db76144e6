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
		logger.Warn("reconnected")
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

// slowQueue delivers every message, but logs a timeout for some of them.
type slowQueue struct {
	channelQueue
	timesOut func(id int64) bool
}

func (q slowQueue) Consume(ctx context.Context, queue string, slots int, handle backend.Handler) error {
	return q.channelQueue.Consume(ctx, queue, slots, func(ctx context.Context, message waybill.Message) error {
		err := handle(ctx, message)
		if q.timesOut(message.DeliveryID) {
			q.log.Warn("cannot acknowledge", "error", os.ErrDeadlineExceeded)
		}
		return err
	})
}

func TestOnlyAQueueThatKeepsTimingOutFails(t *testing.T) {
	const batch = 80
	for name, c := range map[string]struct {
		timesOut func(id int64) bool
		fails    bool
	}{
		"never":            {func(int64) bool { return false }, false},
		"now and then":     {func(id int64) bool { return id%3 == 0 }, false},
		"one whole batch":  {func(id int64) bool { return id <= batch }, false},
		"several rounds":   {func(id int64) bool { return id <= 2*batch }, false},
		"on most messages": {func(id int64) bool { return id%10 != 0 }, true},
		"on every message": {func(int64) bool { return true }, true},
	} {
		t.Run(name, func(t *testing.T) {
			logger, log := logtest.New()
			b := newTestBundle(Harness{Backend: slowQueue{channelQueue{make(chan []byte, batch), logger}, c.timesOut}}, log)
			if err := deliverQuietly(t, b, b.messages(batch)); (err != nil) != c.fails {
				t.Errorf("got the error %v, want one: %t", err, c.fails)
			}
		})
	}
}
