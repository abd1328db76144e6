package backend_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/logtest"
)

var errRefused = errors.New("connection refused")

// server is a queue that takes a while for each answer, and then returns err.
type server struct {
	mu       sync.Mutex
	late     time.Duration
	err      error
	full     bool // takes no messages
	enqueued []int64
}

func (s *server) is(late time.Duration, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.late, s.err = late, err
}

func (s *server) answer(ctx context.Context) error {
	s.mu.Lock()
	late, err := s.late, s.err
	s.mu.Unlock()
	select {
	case <-time.After(late):
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *server) Enqueue(ctx context.Context, _ string, messages []waybill.Message) error {
	s.mu.Lock()
	for _, message := range messages {
		s.enqueued = append(s.enqueued, message.DeliveryID)
	}
	full := s.full
	s.mu.Unlock()
	if full {
		return errors.New("OOM")
	}
	return s.answer(ctx)
}

func (s *server) Consume(ctx context.Context, _ string, _ int, handle backend.Handler) error {
	if err := s.answer(ctx); err != nil && ctx.Err() == nil {
		return err
	}
	<-ctx.Done()
	return nil
}

func (s *server) Depth(ctx context.Context, _ string) (backend.Depth, error) {
	return backend.Depth{}, s.answer(ctx)
}

func (s *server) Check(ctx context.Context, _ string) error { return s.answer(ctx) }

// testBundle has two servers and a relay that watches them.
type testBundle struct {
	*testing.T
	backend.TaskBackend
	first, second *server
	log           *logtest.Log
	next          int64

	mu       sync.Mutex
	switches []string // the reasons; empty for a return to the first queue
}

// test runs f in a synctest bubble. Its limit is 1 s.
func test(t *testing.T, f func(b *testBundle)) {
	t.Parallel()
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		logger, log := logtest.New()
		b := &testBundle{T: t, first: &server{}, second: &server{}, log: log}
		b.TaskBackend = backend.Failover(b.first, b.second, backend.FailoverOptions{Logger: logger})
		ctx, cancel := context.WithCancel(context.Background())
		var watching sync.WaitGroup
		watching.Go(func() { b.TaskBackend.(backend.Switcher).Watch(ctx, "queue", b.switched) })
		synctest.Wait()
		f(b)
		cancel()
		watching.Wait()
	})
}

func (b *testBundle) switched(reason error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	text := ""
	if reason != nil {
		text = reason.Error()
	}
	b.switches = append(b.switches, text)
}

func (b *testBundle) sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (b *testBundle) wantSwitches(want ...string) {
	b.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.Equal(b.switches, want) {
		b.Errorf("switches %q, want %q", b.switches, want)
	}
}

// send enqueues a message and fails the test unless the servers got it as wanted.
func (b *testBundle) send(toFirst, toSecond bool) {
	b.Helper()
	b.next++
	if err := b.Enqueue(b.Context(), "queue", []waybill.Message{{DeliveryID: b.next}}); err != nil {
		b.Errorf("enqueue: %v", err)
	}
	if first, second := slices.Contains(b.first.enqueued, b.next), slices.Contains(b.second.enqueued, b.next); first != toFirst || second != toSecond {
		b.Errorf("message to the first queue %t, to the second %t, want %t and %t", first, second, toFirst, toSecond)
	}
}

// Messages can wait in the first queue while nothing is enqueued.
func TestSwitchWithoutMessages(t *testing.T) {
	for name, fail := range map[string]struct {
		late time.Duration
		err  error
		want string
	}{
		"down":    {0, errRefused, "connection refused"},
		"hanging": {time.Hour, nil, "no answer within 1s"},
		"slow":    {1001 * time.Millisecond, nil, "no answer within 1s"},
	} {
		t.Run(name, func(t *testing.T) {
			test(t, func(b *testBundle) {
				b.send(true, false)
				b.sleep(time.Minute)
				b.wantSwitches()
				b.first.is(fail.late, fail.err)
				b.sleep(1250 * time.Millisecond)
				b.wantSwitches(fail.want)
				b.send(false, true)
				b.sleep(time.Minute)
				b.first.is(0, nil)
				b.sleep(9 * time.Second)
				b.send(false, true)
				b.sleep(2 * time.Second)
				b.wantSwitches(fail.want, "")
				b.send(true, false)
				b.log.Want(b.T, 1, "level=WARN", "messages go to the fallback", fail.want)
				b.log.Want(b.T, 1, "level=INFO", "the first queue works again")
				b.log.Want(b.T, 2)
			})
		})
	}
}

func TestFailedMessageGoesToTheSecondQueue(t *testing.T) {
	test(t, func(b *testBundle) {
		b.first.is(0, errRefused)
		b.send(true, true)
		b.wantSwitches("connection refused") // at once
		b.send(false, true)
	})
}

// The relay enqueues again only what it had enqueued before the switch.
func TestSwitchDuringEnqueue(t *testing.T) {
	test(t, func(b *testBundle) {
		b.sleep(time.Second + time.Millisecond)
		b.first.is(300*time.Millisecond, nil)
		time.AfterFunc(200*time.Millisecond, func() { b.first.is(0, errRefused) })
		b.send(true, true)
	})
}

// The first request that gets no answer ends the others, because a relay makes them in turn.
func TestRequestsEndWithTheSwitch(t *testing.T) {
	test(t, func(b *testBundle) {
		b.first.is(time.Hour, nil)
		b.sleep(900 * time.Millisecond)
		began := time.Now()
		_, err := b.TaskBackend.(backend.Depther).Depth(b.Context(), "queue")
		if took := time.Since(began); err == nil || took > 350*time.Millisecond {
			b.Errorf("Depth returned %v after %s", err, took)
		}
		b.send(false, true)
	})
}

// A rejected message says nothing about the queue.
func TestRejectionIsNoFailure(t *testing.T) {
	test(t, func(b *testBundle) {
		rejection := &backend.EnqueueError{Rejected: []backend.Rejection{{Err: errors.New("too large")}}}
		b.first.is(0, rejection)
		err := b.Enqueue(b.Context(), "queue", []waybill.Message{{DeliveryID: 1}})
		if !errors.Is(err, error(rejection)) || len(b.second.enqueued) > 0 {
			b.Errorf("error %v, and the second queue got %v", err, b.second.enqueued)
		}
		b.first.is(0, nil)
		b.wantSwitches()
	})
}

// A queue that fails again and again, or that is nearly too slow, is not used in between.
func TestNoReturnToAnUnsteadyQueue(t *testing.T) {
	test(t, func(b *testBundle) {
		for range 20 {
			b.first.is(0, errRefused)
			b.sleep(time.Second)
			b.first.is(0, nil)
			b.sleep(9 * time.Second)
		}
		b.first.is(600*time.Millisecond, nil)
		b.sleep(time.Minute)
		b.wantSwitches("connection refused")
	})
}

// A full queue answers all other requests.
func TestFullQueueIsTriedRarely(t *testing.T) {
	test(t, func(b *testBundle) {
		b.first.full = true
		for range 3600 {
			b.next++
			if err := b.Enqueue(b.Context(), "queue", []waybill.Message{{DeliveryID: b.next}}); err != nil {
				b.Fatal(err)
			}
			b.sleep(time.Second)
		}
		if tries := len(b.first.enqueued); tries > 12 { // after 10, 20, 40 s and so on
			b.Errorf("the full queue was tried %d times in an hour", tries)
		}
		b.first.full = false
		b.sleep(20 * time.Minute)
		b.send(true, false)
	})
}

func TestCheckNeedsOneQueue(t *testing.T) {
	test(t, func(b *testBundle) {
		check := func() error { return b.TaskBackend.(backend.Checker).Check(b.Context(), "queue") }
		b.first.is(time.Hour, nil)
		for range 2 {
			if err := check(); err != nil {
				b.Errorf("check without the first queue: %v", err)
			}
		}
		b.log.Want(b.T, 1, "one of the two queues does not work")
		b.second.is(0, errRefused)
		if err := check(); !errors.Is(err, errRefused) {
			b.Errorf("check without any queue: %v", err)
		}
	})
}

func TestCheckDoesNotWaitForASilentQueue(t *testing.T) {
	test(t, func(b *testBundle) {
		for _, silent := range []*server{b.second, b.first} {
			silent.is(time.Hour, nil)
			began := time.Now()
			if err := b.TaskBackend.(backend.Checker).Check(b.Context(), "queue"); err != nil || time.Since(began) > time.Second {
				b.Errorf("the check took %s: %v", time.Since(began), err)
			}
			silent.is(0, nil)
		}
		b.second.is(time.Hour, nil)
		began := time.Now()
		if err := b.TaskBackend.(backend.Checker).Check(b.Context(), "other"); err != nil || time.Since(began) > 0 {
			b.Errorf("after the warning, the check of another lane took %s: %v", time.Since(began), err)
		}
		b.first.is(0, errRefused)
		b.second.is(5*time.Second, nil)
		if err := b.TaskBackend.(backend.Checker).Check(b.Context(), "queue"); err != nil {
			b.Errorf("check with only a slow fallback: %v", err)
		}
	})
}

// A worker that can never read one of the queues would look healthy.
func TestConsumeEndsWithAnError(t *testing.T) {
	test(t, func(b *testBundle) {
		b.second.is(time.Second, errRefused)
		if err := b.Consume(b.Context(), "queue", 1, nil); !errors.Is(err, errRefused) {
			b.Errorf("consume returned %v", err)
		}
	})
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
