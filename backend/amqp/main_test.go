package amqp_test

import (
	"context"
	"errors"
	"flag"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"
	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/soak"
)

const queue = "waybill-mail"

func TestMain(m *testing.M) {
	if urls, ok := os.LookupEnv(shopVariable); ok {
		runShop(strings.Fields(urls))
	}
	if urls, ok := os.LookupEnv(archiveVariable); ok {
		runArchive(strings.Fields(urls))
	}
	backendtest.ConsumerProcess(func(process string) (backend.TaskBackend, error) {
		queueType, brokerURL, _ := strings.Cut(process, " ")
		return amqp.Open(brokerURL, amqp.Options{Classic: queueType == "classic"})
	})
	if err := flag.Set("test.parallel", "16"); err != nil { // the tests mostly wait
		panic(err)
	}
	goleak.VerifyTestMain(m)
}

// onBothTypes runs a test with a quorum queue and with a classic queue.
func onBothTypes(t *testing.T, test func(t *testing.T, opts amqp.Options)) {
	t.Run("quorum", func(t *testing.T) {
		t.Parallel()
		test(t, amqp.Options{})
	})
	t.Run("classic", func(t *testing.T) {
		t.Parallel()
		test(t, amqp.Options{Classic: true})
	})
}

// onOneType runs a slow test with one type of queue, and with both in a soak.
func onOneType(t *testing.T, opts amqp.Options, test func(t *testing.T, opts amqp.Options)) {
	if soak.Full {
		onBothTypes(t, test)
	} else {
		test(t, opts)
	}
}

// size returns long in a soak.
func size(short, long int) int {
	if soak.Full {
		return long
	}
	return short
}

// testBundle is a Backend behind a proxy, with its own vhost.
type testBundle struct {
	*amqp.Backend
	url        string // without the proxy
	proxiedURL string
	proxy      *fault.Proxy
	log        *logtest.Log
}

// setup opens a Backend. The query is added to its URL.
func setup(t testing.TB, opts amqp.Options, query string) *testBundle {
	t.Helper()
	return newBundle(t, services.RabbitMQ(t), opts, query)
}

func newBundle(t testing.TB, brokerURL string, opts amqp.Options, query string) *testBundle {
	t.Helper()
	u, err := url.Parse(brokerURL)
	if err != nil {
		t.Fatal(err)
	}
	b := &testBundle{url: brokerURL, proxy: fault.NewProxy(t, u.Host)}
	u.Host, u.RawQuery = b.proxy.Addr(), query
	b.proxiedURL = u.String()
	opts.Logger, b.log = logtest.New()
	b.Backend = open(t, b.proxiedURL, opts)
	return b
}

// open returns a Backend that is closed with the test.
func open(t testing.TB, brokerURL string, opts amqp.Options) *amqp.Backend {
	t.Helper()
	b, err := amqp.Open(brokerURL, opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return b
}

// connect returns a channel of the client library, without the proxy.
func (b *testBundle) connect(t testing.TB) *amqp091.Channel {
	t.Helper()
	conn, err := amqp091.Dial(b.url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	channel, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	return channel
}

func (b *testBundle) enqueue(t testing.TB, batch []waybill.Message) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := b.Enqueue(ctx, queue, batch); err != nil {
		t.Fatal(err)
	}
}

// enqueueAgain retries until the queue accepts all messages.
func (b *testBundle) enqueueAgain(t testing.TB, batch []waybill.Message) {
	t.Helper()
	poll.Until(t, "the queue accepts messages again", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		return b.Enqueue(ctx, queue, batch) == nil
	})
}

// consume starts a worker that ends with the test.
func (b *testBundle) consume(t testing.TB, slots int, handle backend.Handler) (stop func()) {
	t.Helper()
	end := backendtest.Consume(t, b, queue, slots, handle)
	stop = func() {
		t.Helper()
		if err := end(); err != nil {
			t.Errorf("consume: %v", err)
		}
	}
	t.Cleanup(stop)
	return stop
}

// awaitQueue waits until these numbers of messages and slots are in the queue.
func awaitQueue(t testing.TB, channel *amqp091.Channel, ready, subscribed int) {
	t.Helper()
	var state amqp091.Queue
	defer func() {
		if t.Failed() {
			t.Logf("%d messages are ready and %d slots subscribed, want %d and %d", state.Messages, state.Consumers, ready, subscribed)
		}
	}()
	poll.Until(t, "the expected state of the queue", func() (done bool) {
		var err error
		if state, err = channel.QueueDeclarePassive(queue, true, false, false, false, nil); err != nil {
			t.Fatal(err)
		}
		return state.Messages == ready && state.Consumers == subscribed
	})
}

// receiver is a handler that records its messages.
type receiver struct {
	finish chan struct{} // handlers wait until it is closed, unless it is nil

	mu      sync.Mutex
	running int
	most    int           // largest number of running handlers
	arrived map[int64]int // by delivery
}

func (r *receiver) handle(_ context.Context, message waybill.Message) error {
	r.mu.Lock()
	if r.arrived == nil {
		r.arrived = make(map[int64]int)
	}
	r.arrived[message.DeliveryID]++
	r.running++
	r.most = max(r.most, r.running)
	r.mu.Unlock()
	if r.finish != nil {
		<-r.finish
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running--
	return nil
}

// count returns the number of deliveries that have arrived.
func (r *receiver) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.arrived)
}

func (r *receiver) awaitRunning(t testing.TB, n int) {
	t.Helper()
	poll.Until(t, "the handlers run", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.running == n
	})
}

// missing returns the messages that have not arrived.
func (r *receiver) missing(batch []waybill.Message) (missing []waybill.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, message := range batch {
		if r.arrived[message.DeliveryID] == 0 {
			missing = append(missing, message)
		}
	}
	return missing
}

func (r *receiver) await(t testing.TB, batch []waybill.Message) {
	t.Helper()
	poll.Until(t, "all messages arrive", func() bool { return len(r.missing(batch)) == 0 })
}

// awaitAndRetry enqueues missing messages again every 2 seconds, like relays when leases
// have expired. It is for deleted queues, which lose messages.
func (r *receiver) awaitAndRetry(t testing.TB, b *testBundle, batch []waybill.Message) {
	t.Helper()
	last := time.Now()
	poll.Until(t, "all messages arrive", func() bool {
		missing := r.missing(batch)
		if len(missing) > 0 && time.Since(last) > 2*time.Second {
			last = time.Now()
			_ = b.Enqueue(t.Context(), queue, missing)
		}
		return len(missing) == 0
	})
}

func (r *receiver) wantMost(t testing.TB, slots int) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.most > slots {
		t.Errorf("%d handlers ran at the same time in %d slots", r.most, slots)
	}
}

func messages(first, n int) []waybill.Message {
	batch := make([]waybill.Message, n)
	for i := range batch {
		batch[i] = waybill.Message{DeliveryID: int64(first + i), ClaimedBy: "relay:1:ab", ClaimedAt: time.Date(2026, 11, 30, 9, 0, 0, 1000, time.UTC)}
	}
	return batch
}

// wantPartial fails the test unless err is an EnqueueError with these numbers and texts.
func wantPartial(t testing.TB, err error, notSent, rejected int, texts ...string) {
	t.Helper()
	partial, ok := errors.AsType[*backend.EnqueueError](err)
	if !ok || len(partial.NotSent) != notSent || len(partial.Rejected) != rejected {
		t.Errorf("error %v, want %d messages not sent and %d rejected", err, notSent, rejected)
	}
	wantError(t, err, texts...)
}

func wantError(t testing.TB, err error, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("error %v, want one with %q", err, text)
		}
	}
}

func wantNoError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
