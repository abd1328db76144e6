package amqp

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/feature/inboxes"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/registrar"
	subscriptions "github.com/waybill-go/waybill/internal/feature/subscription"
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

	isKept, isAutoDelete bool // the answer of mustStay, if it has one

	receivers   *subscriptions.Subscribers
	receiversAt time.Time // when it last tried to read them
}

// Run stores messages until ctx is cancelled, finishes the current transaction, and returns nil. You only need to call it
// if you don't pass the Inbox to bridge.Run. If RabbitMQ or the database fails, or the queue doesn't exist, it keeps
// trying, and reports the cause in its log, in bridge.Check and in the status.
//
// You can call it in any number of processes. If your service has an ordered receiver, only one of them reads at a time,
// and only while the queue has no other consumer, unless the queue is auto-delete.
func (i *Inbox) Run(ctx context.Context) error {
	ctx = tracing.Detach(ctx)
	state, forget := inboxes.Start(i.store, i.queue)
	defer forget()
	r := &inboxRun{Inbox: i, id: port.NewProcessID(""), state: state, receivers: subscriptions.None}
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
		if isReading, err := r.isReplicaReading(ctx, ""); !isReading && err == nil { // what is stored doesn't need RabbitMQ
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
	if err := r.readReceivers(ctx, 0); err != nil {
		return err
	}
	s, err := r.dialer.dial(ctx, "inbox")
	if err != nil {
		return err
	}
	reader := &inboxReader{inboxRun: r, session: s, isAlone: r.isOrdered("")}
	lingering, stop := withGrace(ctx)
	defer stop()
	defer reader.leave(lingering)
	r.isAutoDelete = false // the queue may be a new one
	if reader.isAlone || r.barrier.sweeps > 0 {
		err = reader.subscribeAlone(ctx)
	} else {
		err = reader.subscribe(ctx)
	}
	if err != nil {
		return reader.asBarrier(err)
	}
	r.log.InfoContext(ctx, "the inbox is reading its queue")
	r.line = inboxLine{isOpen: true}
	reader.reportReading()
	defer r.state.SetStuck(0, nil)
	err = reader.read(ctx)
	reader.endSweep(ctx, err)
	return reader.asBarrier(err)
}

// refresh probes the database, and finds out whether the service has been renamed.
func (r *inboxReader) refresh(ctx context.Context) error {
	if err := r.probe(ctx); err != nil {
		return err
	}
	if _, err := owners.Of(r.store.Tables()).Current(ctx, r.store.Tables(), r.times.idle); err != nil {
		return fmt.Errorf("wait for the database: %w", err)
	}
	return nil
}
