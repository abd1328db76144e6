package load

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bench/internal/system"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/worker"
)

// member is a worker of a trial, or its relays. It has its own connections, even if it isn't a process of its own.
type member struct {
	Contender
	Scenario
	OnlyRelays    bool
	Namespace     string // also the name of a plain queue
	Database, URL string // URL is that of the queue
}

// adder adds jobs, in one transaction if the queue has those.
type adder func(context.Context, []sleeper) error

// handler runs a job.
type handler func(payload []byte) error

func (j sleeper) payload() []byte {
	payload, _ := json.Marshal(j) // it only has strings and numbers
	return payload
}

func (m member) queueOptions() wire.QueueOptions {
	return wire.QueueOptions{URL: m.URL, StoreURL: m.Database, Logger: log}
}

func (m member) registry(handle handler) *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	var options waybill.Options
	if m.Keyed {
		options.Flow = &waybill.Flow{Key: waybill.KeyOf(func(j sleeper) string { return j.Key })}
	}
	if m.OwnLane {
		options.Lane = busy
	}
	waybill.Declare[sleeper](reg, busy)
	waybill.On(reg, busy, func(_ context.Context, j sleeper) error { return handle(j.payload()) }, options)
	run := func(_ context.Context, d *waybill.Delivery) error { return handle(d.Event.Payload) }
	reg.Add(waybill.Receiver{Key: other, Event: other, Run: run})
	reg.Add(waybill.Receiver{Key: idle, Event: idle, Run: run})
	return reg
}

// producer creates the tables and queues, and leaves it to e to remove them.
func (m member) producer(ctx context.Context, e *system.Env) (adder, error) {
	if m.Plain {
		e.DeleteAtEnd(m.URL, m.Namespace)
		return libraries[m.Queue].producer(m, e)
	}
	reg := m.registry(nil)
	st, err := e.OpenStore(ctx, reg)
	if err != nil {
		return nil, err
	}
	for lane := range reg.Lanes() {
		e.DeleteAtEnd(m.URL, st.Info().Queue(lane))
	}
	return func(ctx context.Context, jobs []sleeper) error {
		var events []any
		for _, j := range jobs {
			events = append(events, waybill.Event{Name: j.to, Payload: j.payload()})
		}
		_, err := st.FireAll(ctx, events...)
		return err
	}, nil
}

// serve runs the member until ctx ends, which also ends its jobs.
func (m member) serve(ctx context.Context, say func(line string)) error {
	pool, err := openReplicaPool(ctx, m.Database)
	if err != nil {
		return err
	}
	defer pool.Close()
	e := &system.Env{Pool: pool, Name: m.Namespace, Migrated: true}
	handle := func(payload []byte) error {
		var j sleeper
		if err := json.Unmarshal(payload, &j); err != nil {
			return err
		}
		say(fmt.Sprint(saysJob, " ", j.N))
		sleep(ctx, j.Run)
		return nil
	}
	if m.Plain {
		say(saysOpen)
		return libraries[m.Queue].serve(m, ctx, e, handle)
	}
	return m.serveWaybill(ctx, e, m.registry(handle), say)
}

func (m member) serveWaybill(ctx context.Context, e *system.Env, reg *waybill.Registry, say func(line string)) error {
	st, err := e.OpenStore(ctx, reg)
	if err != nil {
		return err
	}
	queue, closeQueue, err := wire.OpenQueue(ctx, m.queueOptions())
	if err != nil {
		return err
	}
	defer closeQueue()
	say(saysOpen)
	hooks := relay.Hooks{Enqueued: func(_ string, n int, _ error) { say(fmt.Sprint(saysSent, " ", n)) }}
	if m.RelayInEach {
		return bridge.Run(ctx, st, queue, bridge.Options{Slots: m.Slots, RelayHooks: hooks, Logger: log})
	}
	if !m.OnlyRelays {
		w, err := worker.New(worker.Config{Store: st, Backend: queue, Slots: m.Slots, Logger: log})
		if err != nil {
			return err
		}
		return w.Run(ctx)
	}
	var relays []func(context.Context) error
	for lane := range reg.Lanes() {
		r, err := relay.New(relay.Config{Store: st, Backend: queue, Lane: lane, Hooks: hooks, Logger: log})
		if err != nil {
			return err
		}
		relays = append(relays, r.Run)
	}
	return system.Together(relays...)(ctx)
}
