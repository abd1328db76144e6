package amqp

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/feature/inboxes"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/registrar"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/tracing"
	"github.com/waybill-go/waybill/store"
)

// inboxRun is one call of Inbox.Run.
type inboxRun struct {
	*Inbox
	id       string // of its heartbeat
	state    *inboxes.Inbox
	barrier  barrier
	line     inboxLine
	survived int64 // the event of the last suspect that it has tried
}

// Run stores messages until ctx is cancelled, finishes the current transaction, and returns nil. You only need to call it
// if you don't pass the Inbox to bridge.Run. If RabbitMQ or the database fails, or the queue doesn't exist, it keeps
// trying, and reports the cause in its log, in bridge.Check and in the status.
//
// You can call it in any number of processes. If your service has an ordered receiver, only one of them reads at a time,
// and only while the queue has no other consumer.
func (i *Inbox) Run(ctx context.Context) error {
	ctx = tracing.Detach(ctx)
	state, forget := inboxes.Start(i.store, i.queue)
	defer forget()
	r := &inboxRun{Inbox: i, id: port.NewProcessID(""), state: state}
	stopHeartbeat := heartbeat.Start(i.store, i.log, r.process, new(heartbeat.Tally))
	defer stopHeartbeat()
	records := registrar.New(i.store, i.log, []*waybill.Receiver{i.store.Info().Registry.Receiver(i.receiver())})
	lingering, stopLingering := withGrace(ctx)
	defer stopLingering()
	for failures := 1; ; failures++ {
		began, serving := time.Now(), ctx
		if r.barrier.sweeps > 0 { // no other process would store the messages before the one in the way
			serving = lingering
		}
		records.Once(serving) // so that the first message to be set aside already goes to this service
		err := r.serve(serving)
		isBarrier := r.barrier.note(err)
		if isBarrier {
			i.log.ErrorContext(ctx, "the inbox can't take the next message", "error", err)
			r.report(inboxes.Failing, err)
			_ = r.recordBarrier(lingering) // serve tries again
		}
		goesOn := isBarrier || errors.Is(err, errResubscribe)
		switch {
		case goesOn && r.barrier.sweeps > 0 && lingering.Err() == nil, goesOn && ctx.Err() == nil:
			continue
		case ctx.Err() != nil:
			return nil
		case time.Since(began) > stableAfter:
			failures = 1
		}
		r.report(inboxes.Failing, err)
		i.quiet.WarnContext(ctx, "the inbox isn't reading its queue, trying again", "error", err)
		if isReading, err := r.isReplicaReading(ctx); !isReading && err == nil { // what is stored doesn't need RabbitMQ
			r.advanceLineAfresh(ctx)
		}
		clock.Sleep(ctx, retryWait(failures))
	}
}

// withGrace returns a context that ends a moment after ctx.
func withGrace(ctx context.Context) (context.Context, context.CancelFunc) {
	lingering, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(inboxDrain, cancel) })
	return lingering, func() {
		stop()
		cancel()
	}
}

// process describes the Inbox as a worker without lanes, because the table doesn't allow a third kind.
func (r *inboxRun) process() store.Process {
	return store.Process{ID: r.id, Kind: "worker", Queue: &store.QueueState{Inbox: new(r.state.State())}}
}

func (r *inboxRun) report(activity string, err error) {
	if r.state.Set(activity, err) {
		heartbeat.Soon(r.store)
	}
}

// errResubscribe ends a subscription that has to be of another kind.
var errResubscribe = errors.New("the inbox has to subscribe again")

// serve reads the queue until ctx ends or something fails.
func (r *inboxRun) serve(ctx context.Context) error {
	if err := r.recordBarrier(ctx); err != nil {
		return err
	}
	if err := r.checkBarrier(ctx, r.store); err != nil {
		return err
	}
	if err := r.probe(ctx); err != nil {
		return err
	}
	s, err := r.dialer.dial(ctx, "inbox")
	if err != nil {
		return err
	}
	defer s.close()
	defer s.socket.intake.abandon()
	reader := &inboxReader{inboxRun: r, session: s, isAlone: r.isOrdered("")}
	if reader.isAlone || r.barrier.sweeps > 0 {
		err = reader.subscribeAlone(ctx)
	} else {
		err = reader.subscribe(ctx)
	}
	if err != nil {
		return reader.asBarrier(err)
	}
	r.log.InfoContext(ctx, "the inbox is reading its queue")
	r.report(inboxes.Reading, nil)
	defer r.state.SetStuck(0, nil)
	r.line = inboxLine{isOpen: true}
	err = reader.read(ctx)
	reader.endSweep(ctx, err)
	return reader.asBarrier(err)
}

// To keep a queue's order, only one consumer may read it. Quorum queues ignore exclusive consumers, and an election in the
// database would know neither a consumer of another release, nor whether a frozen replica still has messages. So a replica
// subscribes once RabbitMQ says that nobody else has. A lock in the database keeps two from deciding that together.

var (
	errTaken   = errors.New("the queue has another consumer")
	errForeign = errors.New("the queue has a consumer that isn't one of this service's inboxes: " +
		"stop it, because only one consumer can keep the order")
)

const (
	// lockedFor limits the requests under the lock, which in SQLite blocks all writers.
	lockedFor = 5 * time.Second
	// ticksPerLook is how often a replica on standby checks who is reading.
	ticksPerLook = 10
	// sweepTicks is how long the other replicas get to stop before a sweep.
	sweepTicks = 15
)

// subscribeAlone waits until the queue has no other consumer, and then subscribes.
func (r *inboxReader) subscribeAlone(ctx context.Context) error {
	began, replicaSeen := time.Now(), time.Now()
	for ticks := 0; ; ticks++ {
		if err := r.trySubscribeAlone(ctx); !errors.Is(err, errTaken) {
			return err
		}
		if !r.isAlone && time.Since(began) > sweepTicks*r.times.tick { // a sweep mustn't wait for a consumer that stays
			r.barrier.sweeps, r.barrier.toFetch = 0, 0
			return errResubscribe
		}
		if ticks%ticksPerLook == 0 {
			if isReading, err := r.isReplicaReading(ctx); isReading || err != nil {
				replicaSeen = time.Now()
			}
			var trouble error
			if time.Since(replicaSeen) > r.times.foreign {
				trouble = errForeign
			}
			r.report(inboxes.Standby, trouble)
		}
		if ticks == 0 {
			r.log.InfoContext(ctx, "the inbox is on standby, because its queue has another consumer")
		}
		if !clock.Sleep(ctx, r.times.tick) {
			return ctx.Err()
		}
	}
}

func (r *inboxReader) trySubscribeAlone(ctx context.Context) error {
	queue, err := r.inspect(ctx)
	if err != nil {
		return err
	}
	// A quorum queue also answers with zeros if its leader is slow, so those don't prove that a replica has gone.
	if queue.Messages == 0 {
		if isReading, err := r.isReplicaReading(ctx); isReading || err != nil {
			return errors.Join(err, errTaken)
		}
	}
	// If a message in the line crashes the process, that mustn't use up the deliveries of those in RabbitMQ.
	r.advanceLineAfresh(ctx)
	return r.rehearse(ctx, r.marker("lock"), func(in store.Store) error {
		if err := r.checkBarrier(ctx, in); err != nil {
			return err
		}
		ctx, cancel := withTimeout(ctx, lockedFor)
		defer cancel()
		if _, err := r.inspect(ctx); err != nil {
			return err
		}
		return r.subscribe(ctx)
	})
}

// inspect returns errTaken if the queue has a consumer.
func (r *inboxReader) inspect(ctx context.Context) (queue amqp.Queue, err error) {
	err = r.callAside(ctx, "count the consumers of queue "+r.queue, func(channel *amqp.Channel) (err error) {
		queue, err = channel.QueueDeclarePassive(r.queue, durable, autoDelete, exclusive, noWait, nil)
		return err
	})
	if queue.Consumers > 0 {
		return queue, errTaken
	}
	return queue, err
}

// isReplicaReading goes by the heartbeats, so it stays true for a while after a kill.
func (r *inboxRun) isReplicaReading(ctx context.Context) (bool, error) {
	now, err := r.store.Now(ctx)
	if err != nil {
		return false, err
	}
	processes, err := r.store.Processes(ctx)
	return slices.ContainsFunc(processes, func(p store.Process) bool {
		q := p.Queue
		return p.ID != r.id && q != nil && q.Inbox != nil && q.Inbox.Queue == r.queue && q.Inbox.Activity == inboxes.Reading &&
			r.records().Same(q.Service, r.service()) && now.Sub(p.SeenAt) <= heartbeat.Alive
	}), err
}

// refresh probes the database, and finds out whether another program has added or removed an ordered receiver.
func (r *inboxReader) refresh(ctx context.Context) error {
	if err := r.probe(ctx); err != nil {
		return err
	}
	if _, err := owners.Of(r.store.Tables()).Current(ctx, r.store.Tables(), r.times.idle); err != nil {
		return fmt.Errorf("wait for the database: %w", err)
	}
	return nil
}
