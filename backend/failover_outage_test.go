package backend_test

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/worker"
)

// partlyBroken is a server with one queue that fails, like a cluster without one node.
type partlyBroken struct {
	server
	broken string
	probes atomic.Int64
}

func (s *partlyBroken) Depth(_ context.Context, queue string) (backend.Depth, error) {
	s.probes.Add(1)
	if queue == s.broken {
		return backend.Depth{}, errRefused
	}
	return backend.Depth{}, nil
}

func TestFailoverSharesProbesBetweenLanes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		lanes    int
		broken   string
		switches int64
	}{{1, "", 0}, {50, "", 0}, {50, "37", 50}} {
		synctest.Test(t, func(t *testing.T) {
			first := &partlyBroken{broken: c.broken}
			queue := backend.Failover(first, &server{}, backend.FailoverOptions{Logger: slog.New(slog.DiscardHandler)})
			var switches atomic.Int64
			for i := range c.lanes {
				go queue.(backend.Switcher).Watch(t.Context(), strconv.Itoa(i), func(error) { switches.Add(1) })
			}
			time.Sleep(time.Minute - time.Millisecond)
			if first.probes.Load() != 240 || switches.Load() != c.switches {
				t.Errorf("%+v: %d switches and %d probes in a minute, want 240 probes", c, switches.Load(), first.probes.Load())
			}
		})
	}
}

// link is one process's connection to a queue.
type link struct {
	messages chan waybill.Message
	cut      atomic.Bool
}

func (l *link) Enqueue(_ context.Context, _ string, messages []waybill.Message) error {
	for _, message := range messages {
		l.messages <- message
	}
	return nil
}

func (l *link) Consume(ctx context.Context, _ string, _ int, handle backend.Handler) error {
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		if !l.cut.Load() && len(l.messages) > 0 {
			_ = handle(ctx, <-l.messages)
		}
	}
	return nil
}

func (l *link) Depth(context.Context, string) (backend.Depth, error) {
	if l.cut.Load() {
		return backend.Depth{}, errRefused
	}
	return backend.Depth{Ready: new(len(l.messages))}, nil
}

func TestOnlyWorkersLoseTheFirstQueue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "r", Event: "e", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		st, log := memstore.New(t, reg), slog.New(slog.DiscardHandler)
		first, second := &link{messages: make(chan waybill.Message, 100)}, &link{messages: make(chan waybill.Message, 100)}
		ofWorker, options := &link{messages: first.messages}, backend.FailoverOptions{Logger: log}
		r, _ := relay.New(relay.Config{Store: st, Backend: backend.Failover(first, second, options), Logger: log})
		w, _ := worker.New(worker.Config{Store: st, Backend: backend.Failover(ofWorker, second, options), Logger: log})
		var running sync.WaitGroup
		running.Go(func() { _ = r.Run(t.Context()) })
		running.Go(func() { _ = w.Run(t.Context()) })
		t.Cleanup(running.Wait)
		reason := func() string {
			time.Sleep(time.Minute)
			processes, _ := st.Processes(t.Context())
			for _, p := range processes {
				if p.ID == r.ID() {
					return p.Queue.Fallback
				}
			}
			return "no relay"
		}

		time.Sleep(9500 * time.Millisecond) // too late for the next heartbeat
		ofWorker.cut.Store(true)
		for range 10 {
			if _, err := st.FireAll(t.Context(), waybill.Event{Name: "e", Payload: []byte(`{}`)}); err != nil {
				t.Fatal(err)
			}
		}
		if time.Sleep(15 * time.Second); len(st.Rows()) > 0 {
			t.Errorf("%d deliveries are owed after 15s", len(st.Rows()))
		}
		if got := reason(); !strings.Contains(got, w.ID()+": connection refused") {
			t.Errorf("the relay reports %q", got)
		}
		ofWorker.cut.Store(false)
		if got := reason(); got != "" {
			t.Errorf("the relay reports %q after the outage", got)
		}
	})
}
