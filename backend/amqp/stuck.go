package amqp

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// inspectInterval is for all queues of a Backend together, so that idle ones add no requests.
	inspectInterval = 2 * time.Second
	// While messages wait and a slot is free, the queue is inspected more often.
	suspectInterval = 200 * time.Millisecond
	stuckTimeout    = 10 * time.Second
)

var errStuck = errors.New("RabbitMQ delivers nothing, although messages wait and slots are free")

// watchDeliveries returns when the session has failed or ctx ends. It also fails a session
// without deliveries. If a queue is deleted and declared again at once, RabbitMQ can lose
// subscriptions without an error. Then every check finds ready messages while the same slot
// waits.
func (s *subscriber) watchDeliveries(ctx context.Context) error {
	timer := time.NewTimer(inspectInterval)
	defer timer.Stop()
	var readySince time.Time
	for {
		select {
		case <-s.dead:
			return s.cause
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
		}
		// The end of ctx must not end the session during a request, because handlers need it
		// for their acknowledgements.
		ready, err := s.ready(context.WithoutCancel(ctx))
		longest := s.waiting.longest()
		if err != nil || ready == 0 || longest < suspectInterval {
			readySince = time.Time{}
			timer.Reset(inspectInterval * time.Duration(max(1, s.consumers.Load())))
			continue
		}
		if readySince.IsZero() {
			readySince = time.Now()
		}
		if min(time.Since(readySince), longest) >= stuckTimeout {
			s.fail(errStuck)
		}
		timer.Reset(suspectInterval)
	}
}

// waiting holds the subscriptions that wait for a message.
type waiting struct {
	mu    sync.Mutex
	since map[*subscription]time.Time
}

func (w *waiting) add(s *subscription) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.since == nil {
		w.since = make(map[*subscription]time.Time)
	}
	w.since[s] = time.Now()
}

func (w *waiting) remove(s *subscription) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.since, s)
}

// longest returns the longest wait of a subscription.
func (w *waiting) longest() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	var longest time.Duration
	for _, since := range w.since {
		longest = max(longest, time.Since(since))
	}
	return longest
}
