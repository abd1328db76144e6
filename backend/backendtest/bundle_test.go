package backendtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/logtest"
)

// faulty is a queue that fails its first calls of Enqueue, each after a time.
type faulty struct {
	backend.TaskBackend
	failures int
	after    time.Duration
	err      error
}

func (q *faulty) Enqueue(context.Context, string, []waybill.Message) error {
	if q.failures == 0 {
		return nil
	}
	q.failures--
	time.Sleep(q.after)
	return q.err
}

func TestOnlyTimeoutsOfEnqueueAreForgiven(t *testing.T) {
	broken := errors.New("broken")
	for name, c := range map[string]struct {
		queue  faulty
		passes bool
	}{
		"no failure":        {faulty{}, true},
		"one quick failure": {faulty{failures: 1, err: broken}, false},
		"two timeouts":      {faulty{failures: 2, err: fmt.Errorf("send: %w", context.DeadlineExceeded)}, true},
		"two slow failures": {faulty{failures: 2, after: 2 * time.Second, err: broken}, true},
		"only timeouts":     {faulty{failures: 100, err: context.DeadlineExceeded}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newTestBundle(Harness{Backend: &c.queue}, nil)
			if err := b.sendDespiteTimeouts(t, b.messages(1)); (err == nil) != c.passes {
				t.Errorf("%s: the error is %v", name, err)
			}
		})
	}
}

func TestSlowQueuesMustNotWarnEither(t *testing.T) {
	for name, c := range map[string]struct {
		takes    time.Duration
		warnings int // of all tries together
		passes   bool
	}{
		"slow, without a warning": {3 * time.Second, 0, true},
		"slow, with one warning":  {3 * time.Second, 1, true},
		"slow, and always warns":  {3 * time.Second, 100, false},
		"quick, with one warning": {0, 1, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			logger, log := logtest.New()
			found := newTestBundle(Harness{}, log).warningsOf(t, func() {
				time.Sleep(c.takes)
				logger.Info("connected")
				if c.warnings > 0 {
					c.warnings--
					logger.Warn("request failed")
				}
			})
			if (len(found) == 0) != c.passes {
				t.Errorf("%s: the warnings are %q", name, found)
			}
		})
	}
}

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
