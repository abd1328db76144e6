//go:build system || soak

package recipes_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// This file tests recipes with a failure, a cancel and a replay, in simulated time.

var (
	errBroken = errors.New("the destination is broken")
	byAnn     = ops.Action{By: "ann"}
)

// seen has the runs of receivers.
type seen struct {
	mu     sync.Mutex
	recent []string
	counts map[string]int
}

// add returns how often the run has happened.
func (s *seen) add(run string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.counts == nil {
		s.counts = map[string]int{}
	}
	s.recent = append(s.recent, run)
	s.counts[run]++
	return s.counts[run]
}

// failOnce is add for a receiver in which the first run of bad fails for good.
func (s *seen) failOnce(run, bad string) error {
	if s.add(run) == 1 && run == bad {
		return waybill.Permanent(errBroken)
	}
	return nil
}

// want checks the runs since its last call, in any order.
func (s *seen) want(t *testing.T, want ...string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Sort(s.recent); !slices.Equal(s.recent, want) {
		t.Errorf("got the runs %q, want %q", s.recent, want)
	}
	s.recent = nil
}

func (b *testBundle) check(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// stepWait is enough for the deliveries that follow a step of a test.
const stepWait = 3 * time.Second

const laterBy = 20 * time.Second

func later(event any) waybill.Envelope {
	return waybill.Envelope{Event: event, DueAt: time.Now().Add(laterBy)}
}

func (b *testBundle) fire(events ...any) {
	must(b.store.FireAll(b.Context(), events...))
	time.Sleep(stepWait)
}

func (b *testBundle) cancel(receiver string, status waybill.Status) {
	b.Helper()
	n, _, err := ops.Cancel(b.Context(), b.store, store.Filter{Receiver: receiver, Status: status}, byAnn)
	if n != 1 || err != nil {
		b.Fatalf("cancelled %d deliveries, want 1: %v", n, err)
	}
	time.Sleep(stepWait)
}

// replay runs all settled deliveries of a receiver again.
func (b *testBundle) replay(receiver string) {
	must(b.store.Replay(b.Context(), receiver, store.EventFilter{Replay: store.ReplayOptions{Reopen: true}}))
	time.Sleep(stepWait)
}

type countingBroker struct {
	jetstream.Publisher
	seen
}

func (c *countingBroker) Publish(_ context.Context, _ string, data []byte, _ ...jetstream.PublishOpt) (*jetstream.PubAck, error) {
	var e InvoiceChanged
	return nil, errors.Join(json.Unmarshal(data, &e), c.failOnce(e.Invoice+e.Status, "a1"))
}

func TestPublisherAfterFailureCancelAndReplay(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		var broker countingBroker
		reg := waybill.NewRegistry("shop")
		declarePublisher(reg, &broker)
		b := setup(t, db, reg)
		b.fire(InvoiceChanged{"a", "1"}, InvoiceChanged{"a", "2"}, InvoiceChanged{"b", "1"})
		broker.want(t, "a1", "b1")
		b.cancel("nats.publish", waybill.Failed)
		broker.want(t, "a2")
		b.replay("nats.publish")
		broker.want(t, "a1", "a2", "b1")
	}, shared)
}

func TestDebounceAfterFailureCancelAndReplay(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		var runs seen
		reg := waybill.NewRegistry("shop")
		waybill.Declare[CustomerChanged](reg, "customer.changed")
		byCustomer := waybill.KeyOf(func(e CustomerChanged) string { return e.Customer })
		waybill.On(reg, "search.index", func(ctx context.Context, e CustomerChanged) error {
			if err := awaitQuiet(ctx, 2*stepWait); err != nil {
				return err
			}
			return runs.failOnce(fmt.Sprint(e.Customer, e.Version), "a1")
		}, waybill.Options{Flow: &waybill.Flow{Key: byCustomer, Ordered: true, Latest: true}})
		b := setup(t, db, reg)
		b.fire(CustomerChanged{"a", 1})
		time.Sleep(3 * stepWait)
		runs.want(t, "a1")
		b.fire(CustomerChanged{"a", 2})
		time.Sleep(3 * stepWait)
		runs.want(t, "a2")
		b.fire(CustomerChanged{"b", 1})
		b.cancel("search.index", waybill.Pending)
		time.Sleep(3 * stepWait)
		runs.want(t)
		b.replay("search.index")
		runs.want(t, "a2", "b1")
	}, shared)
}

func TestPriorityAfterFailureCancelAndReplay(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		var runs seen
		reg := waybill.NewRegistry("shop")
		waybill.Declare[Export](reg, "export.requested")
		waybill.On(reg, "export.run", func(_ context.Context, e Export) error {
			return runs.failOnce(e.Class, "urgent")
		}, waybill.Options{Flow: byClass})
		b := setup(t, db, reg)
		b.fire(Export{"urgent"}, later(Export{"bulk"}))
		b.cancel("export.run", waybill.Pending)
		b.fire(Export{"urgent"}, Export{"bulk"}) // neither class is blocked
		time.Sleep(laterBy)
		runs.want(t, "bulk", "urgent", "urgent")
		b.replay("export.run")
		runs.want(t, "bulk", "bulk", "urgent", "urgent")
	}, shared)
}
