package webhooks

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/worker"
)

// order is the event of the tests.
type order struct {
	N  int
	To []string // the ids of its endpoints
}

func endpointsOf(_ context.Context, o order) ([]string, error) { return o.To, nil }

// request is what an endpoint has seen.
type request struct {
	n      int
	at     time.Time
	status int
}

// Besides a status, an endpoint can give these answers.
const (
	refuses = -1
	hangs   = -2
)

// testBundle has a relay and a worker in simulated time. It is also their transport, so it needs no network.
type testBundle struct {
	*testing.T
	store    *sqlite.Store
	began    time.Time
	receiver *receiver

	// A test sets these before start.
	options    Options
	answer     func(id string, n int) int
	retryAfter string
	lookupErr  func(id string) error
	middleware []worker.Middleware
	others     []waybill.Receiver

	mu       sync.Mutex
	requests map[string][]request
}

// simulate runs a test in simulated time.
func simulate(t *testing.T, test func(*testBundle)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(answerTime) }) // a stopped worker does not wait for the answer to its last request
		test(&testBundle{
			T: t, began: time.Now(), requests: map[string][]request{}, lookupErr: func(string) error { return nil },
		})
	})
}

// open opens the store at the first call.
func (b *testBundle) open() {
	if b.store != nil {
		return
	}
	secret := NewSecret()
	lookup := func(_ context.Context, id string) (Endpoint, error) {
		return Endpoint{URL: "https://customer.example/" + id, Secrets: []string{secret}}, b.lookupErr(id)
	}
	reg := waybill.NewRegistry("shop")
	waybill.Declare[order](reg, "order.placed")
	b.receiver = &receiver{lookup: lookup, options: b.options.withDefaults(), transport: b}
	register(reg, "webhooks", endpointsOf, b.receiver)
	for _, other := range b.others {
		reg.Add(other)
	}
	b.store = sqlitetest.Memory(b, reg)
}

// start delivers until the end of the test, or until stop is called.
func (b *testBundle) start() (stop func()) {
	b.open()
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	running.Go(func() {
		options := bridge.Options{Poll: time.Minute, Drain: time.Millisecond, Middleware: b.middleware, Logger: slog.New(slog.DiscardHandler)}
		if err := bridge.Run(ctx, b.store, local.New(), options); err != nil {
			b.Error(err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	b.Cleanup(stop)
	return stop
}

// answerTime is how long an endpoint needs for an answer.
const answerTime = 20 * time.Millisecond

func (b *testBundle) RoundTrip(r *http.Request) (*http.Response, error) {
	var o order
	if err := json.NewDecoder(r.Body).Decode(&o); err != nil {
		b.Error(err)
	}
	id := strings.TrimPrefix(r.URL.Path, "/")
	status := b.answer(id, o.N)
	b.mu.Lock()
	b.requests[id] = append(b.requests[id], request{o.N, time.Now(), status})
	b.mu.Unlock()
	switch status {
	case refuses:
		return nil, errors.New("connection refused")
	case hangs:
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	time.Sleep(answerTime)
	header := http.Header{"Retry-After": {b.retryAfter}}
	return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(""))}, nil
}

var runsWithoutBreaks = soak.Full

// pass lets a long time pass. An hour of polls costs half a second of processor time. So unless runsWithoutBreaks
// is set, the relay and the worker run only for the first 5 seconds of each longest pause.
func (b *testBundle) pass(length time.Duration) {
	runs, rests := 5*time.Second, longestPause-5*time.Second
	if runsWithoutBreaks {
		runs, rests = length, 0
	}
	for end := b.elapsed() + length; b.elapsed() < end; time.Sleep(rests) {
		stop := b.start()
		time.Sleep(runs)
		stop()
	}
}

func (b *testBundle) elapsed() time.Duration { return time.Since(b.began) }

// fire fires the orders from first to before end.
func (b *testBundle) fire(first, end int, to ...string) {
	b.Helper()
	b.open()
	var events []any
	for n := first; n < end; n++ {
		events = append(events, order{n, to})
	}
	if _, err := b.store.FireAll(b.Context(), events...); err != nil {
		b.Fatal(err)
	}
}

func (b *testBundle) requestsTo(id string) []request {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.requests[id])
}

// accepted returns the requests that an endpoint has answered with 200.
func (b *testBundle) accepted(id string) []request {
	return slices.DeleteFunc(b.requestsTo(id), func(r request) bool { return r.status != http.StatusOK })
}

func (b *testBundle) wantDeliveries(status waybill.Status, want int) []store.Delivery {
	b.Helper()
	found, err := b.store.Deliveries(b.Context(), store.Filter{Status: status, Limit: -1})
	if err != nil || len(found) != want {
		b.Fatalf("after %s: %d deliveries are %s, want %d: %v", b.elapsed(), len(found), status, want, err)
	}
	return found
}
