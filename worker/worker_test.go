package worker_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/worker"
)

func TestNewRefusesWrongConfigurations(t *testing.T) {
	t.Parallel()
	transactional := func(txType string) *waybill.Registry {
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "stock", Event: "*", TxType: txType, RunTx: func(context.Context, any, *waybill.Delivery) error { return nil }})
		return reg
	}
	wrong := waybill.NewRegistry("shop")
	wrong.Add(waybill.Receiver{Key: "both", Event: "*"})
	plain := memstore.New(t, waybill.NewRegistry("shop"), memstore.Options{MaxConns: 1})
	for _, c := range []struct {
		name   string
		config worker.Config
		want   string
	}{
		{"no store", worker.Config{}, "Config.Store is required"},
		{"negative slots", worker.Config{Store: plain, Slots: -1}, "-1 slots"},
		{"negative drain", worker.Config{Store: plain, Drain: -time.Second}, "a drain of -1s is negative"},
		{"nil middleware", worker.Config{Store: plain, Middleware: []worker.Middleware{nil}}, "a middleware is nil"},
		{"unknown lane", worker.Config{Store: plain, Lanes: []string{"mail"}}, `lane "mail" is not declared: the lanes are default`},
		{"wrong declarations", worker.Config{Store: memstore.New(t, wrong)}, `receiver "both"`},
		{"transactions of another store", worker.Config{Store: memstore.New(t, transactional("pgx.Tx"))},
			`receiver "stock" needs a transaction of type pgx.Tx: the store has *memstore.Tx`},
		{"too few connections", worker.Config{Store: memstore.New(t, transactional(memstore.TxType), memstore.Options{MaxConns: 4}), Slots: 4},
			"4 slots need 5 connections, and the store has 4"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if _, err := worker.New(c.config); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("New returned %v, want an error with %q", err, c.want)
			}
		})
	}
	for name, config := range map[string]worker.Config{
		"plain receivers with one connection": {Store: plain},
		"transactions with enough connections": {
			Store: memstore.New(t, transactional(memstore.TxType), memstore.Options{MaxConns: 5}), Slots: 4,
		},
	} {
		if _, err := worker.New(config); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestWorkersWithOneNameHaveDifferentIDs(t *testing.T) {
	t.Parallel()
	config := worker.Config{Store: memstore.New(t, waybill.NewRegistry("shop")), ID: "pod-7"}
	first, err := worker.New(config)
	if err != nil {
		t.Fatal(err)
	}
	second, err := worker.New(config)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(first.ID(), "pod-7:") || first.ID() == second.ID() {
		t.Errorf("ids %q and %q, want two that begin with pod-7:", first.ID(), second.ID())
	}
}

// gauge counts how many receivers run at a time.
type gauge struct{ now, most, runs atomic.Int64 }

func (g *gauge) run(wait time.Duration) func(context.Context, *waybill.Delivery) error {
	return func(context.Context, *waybill.Delivery) error {
		g.runs.Add(1)
		g.most.Store(max(g.most.Load(), g.now.Add(1)))
		time.Sleep(wait)
		g.now.Add(-1)
		return nil
	}
}

// A message that cannot get a slot stays in its queue, for other workers.
func TestQueuesFetchNothingForSpareSlots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", succeed), receiver("b", succeed, waybill.Options{Lane: "mail"}))
		b.store.Info().Registry.AddLane("here", waybill.LaneOptions{InRelay: true})
		b.config.Slots = 4
		b.start()
		synctest.Wait()
		b.stop()
		if len(b.queue.consumed) != 2 || b.queue.consumed["waybill-default"] != 3 || b.queue.consumed["waybill-mail"] != 3 {
			t.Errorf("consumed queues and slots %v, want 3 of waybill-default and waybill-mail", b.queue.consumed)
		}
	})
}

// TestRunBeginsWithItsWholeLease: the time that a message waits for a slot must not count.
func TestRunBeginsWithItsWholeLease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var b *testBundle
		b = setup(t, receiver("a", func(_ context.Context, d *waybill.Delivery) error {
			if left := time.Until(b.row(d.ID).LeaseExpiresAt); left != time.Minute {
				t.Errorf("delivery %d begins with %s of its lease, want 1m", d.ID, left)
			}
			time.Sleep(40 * time.Second)
			return nil
		}, waybill.Options{Lease: time.Minute}))
		b.config.Slots = 1
		b.enqueue(5)
		b.start()
		time.Sleep(5 * time.Minute)
		b.stop()
		b.wantSucceeded(5)
	})
}

func TestHeartbeatDescribesTheWorker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var g gauge
		b := setup(t, receiver("a", g.run(15*time.Second)))
		b.enqueue(3)
		b.start()
		time.Sleep(11 * time.Second)
		processes, err := b.store.Processes(t.Context())
		if err != nil || len(processes) != 1 {
			t.Fatalf("processes %+v, %v", processes, err)
		}
		if p := processes[0]; p.ID != b.ID() || p.Kind != "worker" || p.Slots != 10 || p.Running != 3 || p.Lanes[0] != "default" {
			t.Errorf("process %+v, want the worker with 3 running receivers", p)
		}
		b.stop()
		if processes, _ = b.store.Processes(t.Context()); len(processes) != 0 {
			t.Errorf("processes %+v after the stop, want none", processes)
		}
	})
}

func TestDeliverWithoutABackend(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var g gauge
		b := setup(t, receiver("a", g.run(time.Second)))
		b.config.Backend, b.config.Slots = nil, 3
		b.start()
		messages := b.claim(12)
		for i, err := range b.deliver(t.Context(), append(messages, messages...)...) { // copies are done as well
			if err != nil {
				t.Errorf("message %d: %v", i, err)
			}
		}
		b.stop()
		b.wantSucceeded(12)
		if g.runs.Load() != 12 || g.most.Load() != 3 {
			t.Errorf("%d runs, at most %d at a time, want 12 and 3", g.runs.Load(), g.most.Load())
		}
	})
}

type callerKey struct{}

// TestDeliverReturnsWhenTheOutcomeIsRecorded: a program may end when its calls have returned.
func TestDeliverReturnsWhenTheOutcomeIsRecorded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", func(ctx context.Context, _ *waybill.Delivery) error {
			if ctx.Err() != nil || ctx.Value(callerKey{}) != "caller" {
				return errors.New("the run needs the values of its caller, and not its end")
			}
			return nil
		}))
		b.config.Backend = nil
		b.start()
		messages := b.claim(1)
		ctx, cancel := context.WithCancel(context.WithValue(t.Context(), callerKey{}, "caller"))
		b.config.Hooks.Taken = func(*waybill.Delivery, time.Duration) { cancel() }
		if err := b.Deliver(ctx, messages[0]); err != nil {
			t.Fatal(err)
		}
		b.wantDelivery(messages[0].DeliveryID, waybill.Succeeded, 1)
		b.stop()
	})
}

// TestDeliverNeedsARunningWorker: after the worker has stopped, a program must not release
// the same rows again and again.
func TestDeliverNeedsARunningWorker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", succeed))
		messages := b.claim(3)
		w, err := worker.New(worker.Config{Store: b.store, Logger: b.config.Logger})
		if err != nil {
			t.Fatal(err)
		}
		refused := func(message waybill.Message, after time.Duration, want string) {
			t.Helper()
			began := time.Now()
			err := w.Deliver(t.Context(), message)
			if took := time.Since(began); err == nil || !strings.Contains(err.Error(), want) || took != after {
				t.Errorf("Deliver returned %v after %s, want %q after %s", err, took, want, after)
			}
			if row := b.row(message.DeliveryID); row.EnqueuedAt.IsZero() || row.Starts != 0 {
				t.Errorf("row %+v, want it unchanged", row)
			}
		}
		refused(messages[0], 5*time.Second, "call Worker.Run")

		early := make(chan error, 1)
		go func() { early <- w.Deliver(t.Context(), messages[1]) }()
		time.Sleep(time.Second)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- w.Run(ctx) }()
		if err := <-early; err != nil {
			t.Errorf("a delivery before Run: %v", err)
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
		b.wantSucceeded(1)
		refused(messages[2], 0, "the worker has stopped")
		if err := w.Run(t.Context()); err == nil {
			t.Error("Run ran twice")
		}
	})
}

func TestQueueThatFailsEndsTheWorker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var g gauge
		b := setup(t, receiver("a", g.run(10*time.Second)))
		b.enqueue(2)
		b.start()
		time.Sleep(time.Second)
		broken := errors.New("access refused")
		b.queue.failure <- broken
		began := time.Now()
		if err := <-b.done; !errors.Is(err, broken) || !strings.Contains(err.Error(), "queue waybill-default") {
			t.Errorf("Run returned %v, want the queue's name and error", err)
		}
		if took := time.Since(began); took.Round(time.Second) != 9*time.Second {
			t.Errorf("Run returned after %s, want the 9s that the receivers needed", took)
		}
		b.wantSucceeded(2)
	})
}

// If one queue ended alone, the deliveries of its lane would wait while the worker seems to work.
func TestQueueThatEndsByItselfEndsTheWorker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", succeed), receiver("b", succeed, waybill.Options{Lane: "other"}))
		b.start()
		synctest.Wait()
		b.queue.failure <- nil
		time.Sleep(time.Minute)
		select {
		case err := <-b.done:
			if err == nil {
				t.Error("Run returned no error")
			}
		default:
			t.Error("the worker goes on without one of its queues")
			b.stop()
		}
	})
}

func TestRunRefusesAWorkerThatCannotGetMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		err := worker.Run(ctx, worker.Config{Store: memstore.New(t, waybill.NewRegistry("shop"))})
		if err == nil || !strings.Contains(err.Error(), "Config.Backend is required") {
			t.Errorf("got %v", err)
		}
	})
}
