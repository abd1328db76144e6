package asynq

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/memstore"
)

// leaseBundle has one task, and servers with the lease and the timeout of an Outbox. It runs in simulated time.
type leaseBundle struct {
	*testing.T
	store *memstore.Store
	began time.Time

	mu           sync.Mutex
	starts, ends []time.Duration // of the runs, which last until they are cancelled
}

// startServer starts a server with a connection of its own.
func (b *leaseBundle) startServer(options OutboxOptions) *memstore.Store {
	outbox := waybill.NewRegistry("shop")
	if _, err := declareQueues(outbox, []string{"default"}, options); err != nil {
		b.Fatal(err)
	}
	declared := outbox.Receiver(stored.AsynqOutbox("default"))
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{
		Key: "task", Event: "*", Run: b.run, Options: waybill.Options{Lease: declared.Lease, Timeout: declared.Timeout},
	})
	if b.store == nil {
		b.store, b.began = memstore.New(b, reg), time.Now()
		if _, err := b.store.FireAll(b.Context(), waybill.Event{Name: "task", Payload: []byte("{}")}); err != nil {
			b.Fatal(err)
		}
	}
	st := b.store.Second(reg)
	var running sync.WaitGroup
	running.Go(func() {
		_ = bridge.Run(b.Context(), st, local.New(), bridge.Options{Drain: time.Second, Logger: slog.New(slog.DiscardHandler)})
	})
	b.Cleanup(running.Wait)
	synctest.Wait()
	return st
}

func (b *leaseBundle) run(ctx context.Context, _ *waybill.Delivery) error {
	b.record(&b.starts)
	<-ctx.Done()
	b.record(&b.ends)
	return ctx.Err()
}

func (b *leaseBundle) record(times *[]time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	*times = append(*times, time.Since(b.began))
}

func (b *leaseBundle) runs() (starts, ends []time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.starts, b.ends
}

// cut makes each call of a connection fail after a wait.
func cut(st *memstore.Store, wait time.Duration) {
	st.Before(func(ctx context.Context, _ string, _ any) error {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
		return errors.New("no connection")
	})
}

// atEachMoment runs a test for moments of a run around its first extensions.
func atEachMoment(t *testing.T, test func(b *leaseBundle, moment time.Duration)) {
	for _, second := range []time.Duration{1, 5, 6, 10, 20, 26, 30, 100} {
		moment := second*time.Second - time.Millisecond
		t.Run(fmt.Sprint("at ", moment), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(&leaseBundle{T: t}, moment) })
		})
	}
}

func TestKilledServerCostsNoMoreThanInAsynq(t *testing.T) {
	t.Parallel()
	// The recoverer of a new server finds the task after a minute, and the retry waits for 15 to 44 s.
	const asynqOnAverage = time.Minute + (15+44)*time.Second/2
	atEachMoment(t, func(b *leaseBundle, moment time.Duration) {
		killed := b.startServer(OutboxOptions{})
		time.Sleep(moment)
		cut(killed, 0)
		b.startServer(OutboxOptions{})
		time.Sleep(asynqOnAverage)
		if starts, _ := b.runs(); len(starts) != 2 {
			b.Errorf("runs started at %v, want a second one within %s after the kill", starts, asynqOnAverage)
		}
	})
}

func TestRunSurvivesSwitchoverOfAMinute(t *testing.T) {
	t.Parallel()
	for name, wait := range map[string]time.Duration{"refused": 0, "connect timeout": 5 * time.Second, "silent": 10 * time.Second} {
		t.Run(name, func(t *testing.T) {
			atEachMoment(t, func(b *leaseBundle, moment time.Duration) {
				servers := []*memstore.Store{b.startServer(OutboxOptions{}), b.startServer(OutboxOptions{})}
				time.Sleep(moment)
				for _, st := range servers {
					cut(st, wait)
				}
				time.Sleep(time.Minute)
				for _, st := range servers {
					st.Before(nil)
				}
				time.Sleep(90 * time.Second)
				if starts, ends := b.runs(); len(starts) != 1 || len(ends) > 0 {
					b.Errorf("runs started at %v and ended at %v, want one that goes on", starts, ends)
				}
			})
		})
	}
}

// Two releases run side by side during a deploy. Only the lease of the server that has the run counts.
func TestServersCanHaveDifferentLeases(t *testing.T) {
	t.Parallel()
	const short, long = 80 * time.Second, 5 * time.Minute
	for own, other := range map[time.Duration]time.Duration{short: long, long: short} {
		synctest.Test(t, func(t *testing.T) {
			b := &leaseBundle{T: t}
			first := b.startServer(OutboxOptions{Lease: own})
			b.startServer(OutboxOptions{Lease: other})
			const lost = long + time.Second // both have just been extended
			time.Sleep(lost)
			cut(first, 0)
			time.Sleep(own + 2*time.Second)
			starts, ends := b.runs()
			if len(starts) != 2 || len(ends) != 1 || ends[0] < lost || starts[1] <= ends[0] {
				t.Errorf("lease %s: runs started at %v and ended at %v, want the second after the first", own, starts, ends)
			}
		})
	}
}
