package backendtest

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
)

// Parallel allows 8 parallel tests, because tests of a queue mostly wait for its server.
// Call it in TestMain.
func Parallel() {
	flag.Parse()
	if err := flag.Set("test.parallel", "8"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// Consume runs b.Consume in the background until stop is called or the test ends. stop
// returns its error. The test fails if Consume returns earlier.
func Consume(t testing.TB, b backend.TaskBackend, queue string, slots int, handle backend.Handler) (stop func() error) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	returned := make(chan error, 1)
	go func() {
		err := b.Consume(ctx, queue, slots, handle)
		if ctx.Err() == nil {
			t.Errorf("Consume returned before its context ended: %v", err)
		}
		returned <- err
	}()
	stop = sync.OnceValue(func() error {
		cancel()
		select {
		case err := <-returned:
			return err
		case <-time.After(time.Minute):
			t.Error("Consume did not return within a minute after its context had ended")
			return nil
		}
	})
	t.Cleanup(func() { _ = stop() })
	return stop
}

// testBundle has the queue of one case, and the messages that its handlers received.
type testBundle struct {
	Harness
	log *logtest.Log

	made int64 // number of deliveries, and id of the newest one

	mu      sync.Mutex
	arrived []waybill.Message
}

func newTestBundle(h Harness, log *logtest.Log) *testBundle {
	if h.Queue == "" {
		h.Queue = "queue"
	}
	if h.Large == 0 {
		h.Large = 1000
	}
	return &testBundle{Harness: h, log: log}
}

// messages returns n messages of new deliveries.
func (b *testBundle) messages(n int) []waybill.Message {
	messages := make([]waybill.Message, n)
	for i := range messages {
		b.made++
		messages[i] = waybill.Message{
			DeliveryID: b.made, ClaimedBy: "relay:1:ab", ClaimedAt: time.Now().UTC().Truncate(time.Microsecond),
		}
	}
	return messages
}

// claimedAgain returns messages for the same deliveries under new claims.
func claimedAgain(messages []waybill.Message) []waybill.Message {
	messages = slices.Clone(messages)
	for i := range messages {
		messages[i].ClaimedAt = messages[i].ClaimedAt.Add(time.Microsecond)
	}
	return messages
}

// enqueue adds messages and fails the test if the queue does not accept all of them. For
// a queue with limited capacity it adds them in the background.
func (b *testBundle) enqueue(t *testing.T, messages []waybill.Message) {
	t.Helper()
	if !implements[backend.Limiter](b.Harness) {
		if err := patiently(t, func() error { return b.send(t, messages, time.Minute) }); err != nil {
			t.Errorf("enqueue %d messages: %v", len(messages), err)
		}
		return
	}
	var sending sync.WaitGroup
	sending.Go(func() {
		for _, message := range messages {
			for b.Backend.Enqueue(t.Context(), b.Queue, []waybill.Message{message}) != nil {
				select {
				case <-t.Context().Done():
					return
				case <-time.After(time.Millisecond):
				}
			}
		}
	})
	t.Cleanup(sending.Wait)
}

// timedOut matches the words that Go and Waybill's own queues use for a timeout.
var timedOut = regexp.MustCompile(`i/o timeout|deadline exceeded|no answer|did not answer`)

// patiently repeats a call that times out on the wall clock, because a busy machine can exceed a queue's own timeout
// while the queue works. A call that keeps timing out still returns its error, and so does any in simulated time.
func patiently(t *testing.T, call func() error) error {
	err := call()
	for end := time.Now().Add(time.Minute); err != nil && timedOut.MatchString(err.Error()) && !bubble.Inside(t) && time.Now().Before(end); {
		t.Logf("trying again: %v", err)
		time.Sleep(100 * time.Millisecond)
		err = call()
	}
	return err
}

// wantPrompt fails the test unless a call with a short deadline returns within 5 seconds. A pause of a busy machine can
// delay one call, but not three in a row.
func wantPrompt(t *testing.T, what string, call func(timeout time.Duration)) {
	t.Helper()
	const timeout = 400 * time.Millisecond
	for try := 1; ; try++ {
		begun := time.Now()
		call(timeout)
		switch took := time.Since(begun); {
		case took <= 5*time.Second:
			return
		case try == 3 || bubble.Inside(t):
			t.Errorf("%s took %s, with a deadline of %s", what, took, timeout)
			return
		}
	}
}

// warnings returns the warnings and errors in the log. On the wall clock it leaves out those that match timedOut,
// because a busy machine can cause them while the queue works.
func (b *testBundle) warnings(t *testing.T) []string {
	if bubble.Inside(t) {
		return b.complaints()
	}
	return slices.DeleteFunc(b.complaints(), timedOut.MatchString)
}

// timeouts returns the warnings and errors that match timedOut.
func (b *testBundle) timeouts() []string {
	return slices.DeleteFunc(b.complaints(), func(line string) bool { return !timedOut.MatchString(line) })
}

func (b *testBundle) complaints() []string {
	return append(b.log.Lines("level=WARN"), b.log.Lines("level=ERROR")...)
}

var logText = regexp.MustCompile(`msg=("(\\.|[^"])*"|\S*)`)

// repeatedWarnings counts the most frequent warning. The others can be about timeouts on a busy machine.
func (b *testBundle) repeatedWarnings() (most int) {
	for _, line := range b.log.Lines("level=WARN") {
		most = max(most, len(b.log.Lines("level=WARN", logText.FindString(line))))
	}
	return most
}

func (b *testBundle) send(t *testing.T, messages []waybill.Message, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	return b.Backend.Enqueue(ctx, b.Queue, messages)
}

// consume starts a worker. stop ends it and fails the test if Consume returns an error.
func (b *testBundle) consume(t *testing.T, slots int, handle backend.Handler) (stop func()) {
	t.Helper()
	end := Consume(t, b.Backend, b.Queue, slots, handle)
	return func() {
		t.Helper()
		if err := end(); err != nil {
			t.Errorf("consume: %v", err)
		}
	}
}

// handle records a message.
func (b *testBundle) handle(_ context.Context, message waybill.Message) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.arrived = append(b.arrived, message)
	return nil
}

func (b *testBundle) arrivals() []waybill.Message {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.arrived)
}

// missing returns the messages that no handler received.
func (b *testBundle) missing(messages []waybill.Message) []waybill.Message {
	type key struct {
		id, at int64
		by     string
	}
	keyOf := func(m waybill.Message) key { return key{m.DeliveryID, m.ClaimedAt.UnixMicro(), m.ClaimedBy} }
	arrived := make(map[key]bool)
	for _, message := range b.arrivals() {
		arrived[keyOf(message)] = true
	}
	return slices.DeleteFunc(slices.Clone(messages), func(m waybill.Message) bool { return arrived[keyOf(m)] })
}

// awaitAll waits until handlers have received all messages. It fails the test if none
// arrives for a minute.
func (b *testBundle) awaitAll(t *testing.T, messages []waybill.Message) {
	t.Helper()
	missing := len(messages) + 1
	var deadline time.Time
	for ; ; time.Sleep(5 * time.Millisecond) {
		switch n := len(b.missing(messages)); {
		case n == 0:
			return
		case n < missing:
			missing, deadline = n, time.Now().Add(time.Minute)
		case time.Now().After(deadline):
			t.Fatalf("%d of %d messages did not arrive", n, len(messages))
		}
	}
}

// wantMissing fails the test if one of the messages has arrived.
func (b *testBundle) wantMissing(t *testing.T, messages []waybill.Message) {
	t.Helper()
	if n := len(messages) - len(b.missing(messages)); n > 0 {
		t.Errorf("%d of %d messages arrived, want none", n, len(messages))
	}
}

// retryUntilAll enqueues messages under new claims until each delivery has arrived. Relays
// do the same after an outage, when leases have expired.
func (b *testBundle) retryUntilAll(t *testing.T, messages []waybill.Message) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; {
		arrived := make(map[int64]bool)
		for _, message := range b.arrivals() {
			arrived[message.DeliveryID] = true
		}
		messages = slices.DeleteFunc(claimedAgain(messages), func(m waybill.Message) bool { return arrived[m.DeliveryID] })
		if len(messages) == 0 {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d messages did not arrive within a minute", len(messages))
		}
		if err := b.send(t, messages, 3*time.Second); err != nil {
			t.Logf("enqueue %d messages: %v", len(messages), err)
		}
		for until := time.Now().Add(time.Second); len(b.missing(messages)) > 0 && time.Now().Before(until); {
			time.Sleep(5 * time.Millisecond)
		}
	}
}

// never fails the test if the condition becomes true within 150 ms.
func never(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for until := time.Now().Add(150 * time.Millisecond); time.Now().Before(until); time.Sleep(2 * time.Millisecond) {
		if condition() {
			t.Fatal(what)
		}
	}
}

// named counts the messages of a batch that an error of Enqueue lists. Relays release the
// rows of these messages, so each must equal a message of the batch.
func named(t *testing.T, err error, batch []waybill.Message) (notSent, rejected int) {
	t.Helper()
	var partial *backend.EnqueueError
	if !errors.As(err, &partial) {
		return 0, 0
	}
	all := slices.Clone(partial.NotSent)
	for _, rejection := range partial.Rejected {
		if rejection.Err == nil {
			t.Errorf("delivery %d was rejected without a reason", rejection.DeliveryID)
		}
		all = append(all, rejection.Message)
	}
	for _, message := range all {
		if !slices.ContainsFunc(batch, message.Equal) {
			t.Errorf("the error lists %+v, which was not in the batch", message)
		}
	}
	return len(partial.NotSent), len(partial.Rejected)
}
