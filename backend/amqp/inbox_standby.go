package amqp

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/feature/inboxes"
	"github.com/waybill-go/waybill/store"
)

// To keep a queue's order, only one consumer may read it. Quorum queues ignore exclusive consumers, and an election in the
// database would know neither a consumer of another release, nor whether a frozen replica still has messages. So a replica
// subscribes once RabbitMQ says that nobody else has, apart from the lost subscriptions that inbox_lost.go keeps count of. A
// lock in the database keeps two from deciding that together.

var (
	errTaken   = errors.New("the queue may have another consumer")
	errForeign = errors.New("the queue has a consumer that isn't one of this service's inboxes: " +
		"stop it, because only one consumer can keep the order (if it was on a RabbitMQ node that is down, start that node)")
	errAutoDelete = errors.New("the queue is auto-delete, so every replica has to read it, and the order can't hold: " +
		"if an ordered receiver gets these messages, use a queue with x-expires instead")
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
	began, seen := time.Now(), standby{longest: r.longestHold()}
	for ticks := 0; ; ticks++ {
		err := r.trySubscribeAlone(ctx, &seen)
		switch {
		case !errors.Is(err, errTaken):
			return err
		case !r.isAlone && time.Since(began) > sweepTicks*r.times.tick: // a sweep mustn't wait for a consumer that stays
			r.barrier.sweeps, r.barrier.toFetch = 0, 0
			return errResubscribe
		case r.isAlone && r.mustStay(ctx):
			r.log.WarnContext(ctx, "the inbox is joining another consumer", "reason", errAutoDelete)
			return r.subscribe(ctx)
		case ticks == 0:
			r.log.InfoContext(ctx, "the inbox is on standby, because its queue may have another consumer")
		}
		if ticks%ticksPerLook == 0 {
			if isReading, err := r.isReplicaReading(ctx, seen.Reader); isReading || err != nil {
				seen.since = time.Now()
			} else if seen.queue.Consumers <= seen.Consumers { // beside a lost consumer, an idle queue is never free
				r.advanceLineAfresh(ctx)
			}
			r.report(inboxes.Standby, seen.trouble(r.times.foreign))
		}
		if !clock.Sleep(ctx, r.times.tick) {
			return ctx.Err()
		}
	}
}

func (r *inboxReader) trySubscribeAlone(ctx context.Context, seen *standby) error {
	counted, _, err := r.readCounted(ctx, r.store) // first, so that RabbitMQ's figures include every subscription in it
	if err != nil {
		return err
	}
	queue, err := r.inspect(ctx, r.queue)
	if err != nil {
		return err
	}
	if seen.note(queue, counted); !seen.isFree() {
		return errTaken
	}
	if queue.Messages == 0 || queue.Consumers > 0 {
		if isReading, err := r.isReplicaReading(ctx, counted.Reader); isReading || err != nil {
			return errors.Join(err, errTaken)
		}
	}
	// If a message in the line crashes the process, that mustn't use up the deliveries of those in RabbitMQ.
	r.advanceLineAfresh(ctx)
	announced := seen.before(r.id)
	if err := r.replaceCounted(ctx, counted, announced); err != nil {
		return err
	}
	err = r.rehearse(ctx, r.marker("lock"), func(in store.Store) error {
		if err := r.checkBarrier(ctx, in); err != nil {
			return err
		}
		if current, _, err := r.readCounted(ctx, in); err != nil || current != announced {
			return cmp.Or(err, errTaken)
		}
		ctx, cancel := withTimeout(ctx, lockedFor)
		defer cancel()
		switch again, err := r.inspect(ctx, r.queue); {
		case err != nil:
			return err
		case again.Consumers != queue.Consumers || mayBeSilent(again) != mayBeSilent(queue):
			return errTaken
		}
		r.counted = seen.with(r.id) // even a request that fails can have subscribed
		return r.subscribe(ctx)
	})
	switch {
	case queue.Consumers > 0 && r.counted.Reader == "": // it hasn't subscribed, so others needn't wait for it
		_ = r.replaceCounted(ctx, announced, counted)
	case queue.Consumers > 0 && err == nil:
		r.log.WarnContext(ctx, "the inbox has subscribed beside a consumer that it takes for a lost one of its own",
			"consumers", queue.Consumers)
	}
	return cmp.Or(err, r.writeCounted(ctx))
}

// mustStay reports whether RabbitMQ deletes the queue, with its messages, as soon as it doesn't have a consumer. It returns
// false if it can't tell. Asking makes RabbitMQ log an error, so the Inbox only does that when the answer matters.
func (r *inboxRun) mustStay(ctx context.Context) bool {
	if !r.isKept && !r.isAutoDelete {
		r.ask(ctx, func(s *session) {
			var err error
			if r.isAutoDelete, err = s.deletesItself(ctx, r.queue); err != nil {
				r.log.WarnContext(ctx, "the inbox can't tell whether its queue is auto-delete: if it is, let the user "+
					"configure the queue, or RabbitMQ may delete it with its messages", "error", err)
			}
			r.isKept = !r.isAutoDelete && s.alive()
		})
	}
	return r.isAutoDelete
}

// ask opens another connection, because on that of a subscription, an answer can be stuck behind unread messages.
func (r *inboxRun) ask(ctx context.Context, requests func(*session)) {
	if s, err := r.dialer.dial(ctx, "inbox"); err == nil {
		defer s.close()
		requests(s)
	}
}

// mayBeSilent reports whether the figures prove nothing, because a quorum queue answers with zeros while it lacks a leader.
func mayBeSilent(queue amqp.Queue) bool { return queue.Messages == 0 && queue.Consumers == 0 }

// isReplicaReading goes by the heartbeats, so it stays true for a while after a kill. The process with the id subscriber
// also counts while it is failing, because it keeps its messages.
func (r *inboxRun) isReplicaReading(ctx context.Context, subscriber string) (bool, error) {
	running, err := heartbeat.Running(ctx, r.store)
	return slices.ContainsFunc(running, func(p store.Process) bool {
		inbox := p.Queue.Inbox
		return p.ID != r.id && inbox != nil && inbox.Queue == r.queue && (inbox.Activity == inboxes.Reading || p.ID == subscriber) &&
			r.records().Same(p.Queue.Service, r.service())
	}), err
}
