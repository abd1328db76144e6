package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/bench/internal/scratch"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/store"
)

const (
	workers   = 2 // processes
	sampleGap = 250 * time.Millisecond
)

// incident is one burst with its store, queue and processes.
type incident struct {
	config // for all processes
	scratch.Cleanup
	store     store.Store
	queue     backend.TaskBackend
	processes []*child

	began      time.Time
	samples    []sample
	faultBegin time.Duration // since began; 0 before the fault
	faultEnd   time.Duration // since began; 0 before the end of the fault
}

// child is a relay or worker.
type child struct {
	*process.Process
	role   string
	killed bool
}

// sample is the state at one time.
type sample struct {
	at     time.Duration // since the relays were started
	done   int           // deliveries
	ready  int           // messages in the queue
	faulty bool          // from the fault until a second after its end
	counts
}

// runBurst fires a burst, waits until it is delivered and returns the result.
func runBurst(ctx context.Context, b burst) (r result, err error) {
	i := &incident{config: config{Namespace: "incident_" + scratch.Random(), Burst: b}}
	defer func() { err = errors.Join(err, i.End()) }()
	if err := i.open(ctx); err != nil {
		return r, err
	}
	if err := i.fire(ctx); err != nil {
		return r, err
	}
	if err := i.startWorkers(); err != nil {
		return r, err
	}
	i.began = time.Now()
	relays := 1
	if b.Fault == killedRelay {
		relays = 2
	}
	for range relays {
		if err := i.start("relay", 0); err != nil {
			return r, err
		}
	}
	if err := i.watch(ctx); err != nil {
		return r, err
	}
	if err := i.stopAll(); err != nil {
		return r, err
	}
	attempts, err := i.store.History(ctx, store.HistoryFilter{Limit: 2 * b.Rows})
	if err != nil {
		return r, err
	}
	return i.result(attempts)
}

// open creates a database and a queue for this burst.
func (i *incident) open(ctx context.Context) (err error) {
	log := slog.New(slog.DiscardHandler)
	if i.Store, err = i.Database(ctx, os.Getenv("WAYBILL_TEST_POSTGRES")); err != nil {
		return err
	}
	i.Backend = map[string]string{
		"asynq": os.Getenv("WAYBILL_TEST_REDIS"), "rabbitmq": os.Getenv("WAYBILL_TEST_AMQP"), "river": "river:?schema=river",
	}[i.Burst.Queue]
	options := i.config.store(log)
	if _, err := wire.Migrate(ctx, options); err != nil {
		return err
	}
	st, closeStore, err := wire.OpenStore(ctx, options)
	if err != nil {
		return err
	}
	i.store = st
	i.OnEnd(func(context.Context) error { closeStore(); return nil })
	if _, err := wire.MigrateQueue(ctx, i.config.queue(log)); err != nil {
		return err
	}
	queue, closeQueue, err := wire.OpenQueue(ctx, i.config.queue(log))
	if err != nil {
		return err
	}
	i.queue = queue
	i.OnEnd(func(context.Context) error { closeQueue(); return nil })
	i.OnEnd(i.deleteQueue)
	i.OnEnd(func(context.Context) error { i.killAll(""); return nil })
	return nil
}

func (i *incident) queueName() string { return i.store.Info().Queue(waybill.DefaultLane) }

func (i *incident) deleteQueue(ctx context.Context) error {
	return scratch.DeleteQueue(ctx, i.Backend, i.queueName())
}

func (i *incident) fire(ctx context.Context) error {
	const batch = 500
	for n := i.Burst.Rows; n > 0; n -= batch {
		events := make([]any, min(batch, n))
		for e := range events {
			events[e] = waybill.Event{Name: name, Payload: []byte("{}")}
		}
		if _, err := i.store.FireAll(ctx, events...); err != nil {
			return err
		}
	}
	return nil
}

func (i *incident) startWorkers() error {
	for n := range workers {
		if err := i.start("worker", (i.Burst.Slots+n)/workers); err != nil {
			return err
		}
	}
	return nil
}

// start starts this program as a relay or worker.
func (i *incident) start(role string, slots int) error {
	config := i.config
	config.Role, config.Slots = role, slots
	text, err := json.Marshal(config)
	if err != nil {
		return err
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(program)
	cmd.Env = append(os.Environ(), configVariable+"="+string(text), "GORACE=atexit_sleep_ms=0")
	started, err := process.Start(cmd)
	if err != nil {
		return fmt.Errorf("start a %s: %w", role, err)
	}
	i.processes = append(i.processes, &child{Process: started, role: role})
	return nil
}

// watch takes samples and causes the fault, until all deliveries are settled and the queue
// is empty.
func (i *incident) watch(ctx context.Context) error {
	b := i.Burst
	expected := time.Duration(b.Rows/b.Slots)*b.Run + b.Lease + b.Outage
	ctx, cancel := context.WithTimeout(ctx, 5*expected+3*time.Minute)
	defer cancel()
	ticker := time.NewTicker(sampleGap)
	defer ticker.Stop()
	for {
		now, err := i.sample(ctx)
		if err != nil {
			return err
		}
		if now.done == b.Rows && now.ready == 0 {
			return nil
		}
		if err := i.causeFault(ctx, now); err != nil {
			return fmt.Errorf("cause the fault: %w", err)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return fmt.Errorf("%d of %d deliveries are settled: %w", now.done, b.Rows, ctx.Err())
		}
	}
}

func (i *incident) sample(ctx context.Context) (sample, error) {
	now := sample{at: time.Since(i.began), done: i.Burst.Rows, counts: i.counts()}
	now.faulty = i.faultBegin > 0 && (i.faultEnd == 0 || now.at < i.faultEnd+time.Second)
	for _, p := range i.processes {
		if !p.killed && !p.Running() {
			return now, fmt.Errorf("a %s ended: %s", p.role, p.Log())
		}
	}
	owed, err := i.store.Counts(ctx)
	if err != nil {
		return now, err
	}
	for _, count := range owed {
		now.done -= int(count.Rows)
	}
	depth, err := i.queue.(backend.Depther).Depth(ctx, i.queueName())
	if err != nil {
		return now, err
	}
	if depth.Ready != nil {
		now.ready = *depth.Ready
	}
	i.samples = append(i.samples, now)
	return now, nil
}

// counts adds up the last counts of all processes.
func (i *incident) counts() counts {
	all := counts{Stale: map[waybill.Refusal]int{}}
	for _, p := range i.processes {
		lines := strings.Split(p.Output(), "\n")
		var last counts
		if len(lines) > 1 && json.Unmarshal([]byte(lines[len(lines)-2]), &last) == nil { // the last line may be incomplete
			all.add(last)
		}
	}
	return all
}

// causeFault causes the fault when half of the deliveries are settled. After the outage it
// starts new workers.
func (i *incident) causeFault(ctx context.Context, now sample) error {
	switch {
	case i.Burst.Fault == noFault || i.faultEnd > 0:
		return nil
	case i.faultBegin > 0:
		if now.at < i.faultBegin+i.Burst.Outage {
			return nil
		}
		i.faultEnd = now.at
		return i.startWorkers()
	case now.done < i.Burst.Rows/2:
		return nil
	}
	i.faultBegin = now.at
	switch i.Burst.Fault {
	case killedWorkers:
		i.killAll("worker")
		return nil
	case killedRelay:
		for _, p := range i.processes {
			if p.role == "relay" {
				p.kill()
				break
			}
		}
	}
	i.faultEnd = now.at
	if i.Burst.Fault == lostMessages {
		return i.deleteQueue(ctx)
	}
	return nil
}

func (c *child) kill() {
	c.killed = true
	c.Kill()
}

// killAll kills the processes with a role, or all of them.
func (i *incident) killAll(role string) {
	for _, p := range i.processes {
		if role == "" || p.role == role {
			p.kill()
		}
	}
}

// stopAll stops all processes with SIGTERM and waits for them.
func (i *incident) stopAll() error {
	for _, p := range i.processes {
		p.Signal(syscall.SIGTERM)
	}
	for _, p := range i.processes {
		if !p.Wait(time.Minute) {
			return fmt.Errorf("a %s did not stop: %s", p.role, p.Log())
		}
		if !p.killed && p.Status() != 0 {
			return fmt.Errorf("a %s ended with status %d: %s", p.role, p.Status(), p.Log())
		}
	}
	return nil
}
