package amqp

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/feature/inboxes"
	"github.com/waybill-go/waybill/store"
)

// To keep a queue's order, only one consumer may read it. Quorum queues ignore exclusive consumers, and an election in the
// database would know neither a consumer of another release, nor whether a frozen replica still has messages. So a replica
// subscribes once RabbitMQ says that nobody else has. A lock in the database keeps two from deciding that together.

var (
	errTaken      = errors.New("the queue has another consumer")
	errMayBeTaken = errors.New("another replica has recently said that it is reading the queue")
	errForeign    = errors.New("the queue has a consumer that isn't one of this service's inboxes: " +
		"stop it, because only one consumer can keep the order")
	errAutoDelete = errors.New("the queue is auto-delete, so RabbitMQ would delete its messages when one replica takes over " +
		"from another to keep the order: use a queue with x-expires instead")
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
		err := r.trySubscribeAlone(ctx)
		if !errors.Is(err, errTaken) && !errors.Is(err, errMayBeTaken) {
			return err
		}
		if !r.isAlone && time.Since(began) > sweepTicks*r.times.tick { // a sweep mustn't wait for a consumer that stays
			r.barrier.sweeps, r.barrier.toFetch = 0, 0
			return errResubscribe
		}
		if r.isAlone && !r.isKept && errors.Is(err, errTaken) {
			if r.isAutoDelete(ctx) {
				return errAutoDelete
			}
			r.isKept = r.alive()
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
			return errors.Join(err, errMayBeTaken)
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

// isAutoDelete returns false if it can't tell, as without the permission to configure the queue.
//
// AMQP has no request that describes a queue, but RabbitMQ refuses a declaration by naming the first property that differs.
// The argument is invalid so that the request can't create the queue, should that have just gone.
func (r *inboxReader) isAutoDelete(ctx context.Context) bool {
	for _, isDurable := range []bool{true, false} {
		err := r.callAside(ctx, "ask about queue "+r.queue, func(channel *amqp.Channel) error {
			_, err := channel.QueueDeclare(r.queue, isDurable, autoDelete, exclusive, noWait, amqp.Table{"x-expires": int32(-1)})
			return err
		})
		if code(err) != amqp.PreconditionFailed {
			return false
		}
		if !strings.Contains(err.Error(), "inequivalent arg 'durable'") {
			return strings.Contains(err.Error(), "inequivalent arg 'auto_delete'")
		}
	}
	return false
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
