package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/worker"
)

// A twentieth of the defaults, like all times of the incident.
const (
	poll    = time.Second / 20
	maxWait = 10 * time.Second / 20
)

const name = "incident" // of the event, of its receiver and of the programs

// configVariable has the config of a child process. It is no argument, because other users
// can read arguments, and the config has passwords.
const configVariable = "WAYBILL_INCIDENT_CHILD"

// config configures the process of a relay or worker.
type config struct {
	Role      string // relay or worker
	Store     string // URL
	Backend   string // URL
	Namespace string
	Slots     int
	Burst     burst
}

// runAsChild runs a relay or worker if this process is a child of another one.
func runAsChild() (status int, ok bool) {
	text := os.Getenv(configVariable)
	if text == "" {
		return 0, false
	}
	signal.Ignore(os.Interrupt) // a terminal signals all processes, but the parent has to stop the children
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var c config
	err := json.Unmarshal([]byte(text), &c)
	if err == nil {
		err = c.run(ctx, os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1, true
	}
	return 0, true
}

// run runs the relay or worker until ctx ends, and writes its counts to out.
func (c config) run(ctx context.Context, out io.Writer) error {
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	st, closeStore, err := wire.OpenStore(ctx, c.store(log))
	if err != nil {
		return err
	}
	defer closeStore()
	queue, closeQueue, err := wire.OpenQueue(ctx, c.queue(log))
	if err != nil {
		return err
	}
	defer closeQueue()
	counter := &counter{counts: counts{Stale: map[waybill.Refusal]int{}}}
	defer counter.write(out)()
	if c.Role == "relay" {
		r, err := relay.New(relay.Config{
			Store: st, Backend: queue, Poll: poll, MaxWait: maxWait, NoWindow: c.Burst.NoWindow, Logger: log,
			Hooks: relay.Hooks{Enqueued: counter.enqueued},
		})
		if err != nil {
			return err
		}
		return r.Run(ctx)
	}
	w, err := worker.New(worker.Config{
		Store: st, Backend: queue, Slots: c.Slots, Logger: log, Hooks: worker.Hooks{Refused: counter.refused},
	})
	if err != nil {
		return err
	}
	return w.Run(ctx)
}

func (c config) store(log *slog.Logger) wire.StoreOptions {
	reg := waybill.NewRegistry("shop")
	reg.AddLane(waybill.DefaultLane, waybill.LaneOptions{QueueLease: c.Burst.Lease})
	reg.Add(waybill.Receiver{Key: name, Event: name, Options: waybill.Options{Lease: c.Burst.Lease},
		Run: func(ctx context.Context, _ *waybill.Delivery) error {
			select {
			case <-time.After(c.Burst.Run):
				return nil
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}})
	return wire.StoreOptions{URL: c.Store, Registry: reg, Namespace: c.Namespace, Name: name, Logger: log}
}

func (c config) queue(log *slog.Logger) wire.QueueOptions {
	return wire.QueueOptions{URL: c.Backend, StoreURL: c.Store, Name: name, Logger: log}
}

// counts are the counters of relays and workers.
type counts struct {
	Sent      int                     // messages
	Stale     map[waybill.Refusal]int // messages that workers refused, by reason
	StaleTime time.Duration           // time that these occupied slots
}

func (c counts) stale() (n int) {
	for _, some := range c.Stale {
		n += some
	}
	return n
}

func (c *counts) add(other counts) {
	c.Sent += other.Sent
	c.StaleTime += other.StaleTime
	for reason, n := range other.Stale {
		c.Stale[reason] += n
	}
}

type counter struct {
	mu     sync.Mutex
	counts counts
}

func (c *counter) enqueued(_ string, messages int, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts.Sent += messages
}

func (c *counter) refused(refused waybill.Taken, took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts.Stale[refused.Refusal]++
	c.counts.StaleTime += took
}

// write writes the counts as a line of JSON every 100 ms, and once more when the returned
// function is called.
func (c *counter) write(out io.Writer) (stop func()) {
	line := func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		_ = json.NewEncoder(out).Encode(c.counts) // an error means that the parent has ended
	}
	stopping := make(chan struct{})
	var writing sync.WaitGroup
	writing.Go(func() {
		ticker := time.NewTicker(100 * time.Millisecond)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				line()
			case <-stopping:
				line()
				return
			}
		}
	})
	return func() {
		close(stopping)
		writing.Wait()
	}
}
