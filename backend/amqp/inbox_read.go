package amqp

import (
	"context"
	"errors"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
)

// inboxReader is one subscription of an Inbox. It stores the messages in the order in which they arrive.
type inboxReader struct {
	*Inbox
	*session
	channel    *amqp.Channel
	deliveries <-chan amqp.Delivery
}

var (
	errUnsubscribed = errors.New("RabbitMQ has cancelled the subscription, as it does when the queue is deleted")
	errNearLimit    = fmt.Errorf("RabbitMQ has already delivered it %d times, and could soon drop it", inboxDeliveries)
)

func (r *inboxReader) subscribe() (err error) {
	const tag, autoAck, noLocal, size, global = "", false, false, 0, false
	r.channel, err = r.conn.Channel()
	if err != nil {
		return err
	}
	r.watch("channel", r.channel.NotifyClose(make(chan *amqp.Error, 1)))
	cancelled := r.channel.NotifyCancel(make(chan string, 1))
	r.watchers.Go(func() {
		for range cancelled {
			r.fail(errUnsubscribed)
		}
	})
	if err := r.channel.Qos(inboxPrefetch, size, global); err != nil {
		return err
	}
	r.deliveries, err = r.channel.Consume(r.queue, tag, autoAck, exclusive, noLocal, noWait, nil)
	return err
}

// read stores messages until ctx ends or the session fails.
func (r *inboxReader) read(ctx context.Context) (err error) {
	for err == nil {
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case <-r.dead:
			err = r.cause
		case <-time.After(r.idle):
			err = r.probe(ctx)
		case first, ok := <-r.deliveries:
			if !ok {
				<-r.dead // a watcher has the reason
				continue
			}
			err = r.handle(ctx, r.gather(first))
		}
	}
	return err
}

// gather returns the messages for one transaction.
func (r *inboxReader) gather(first amqp.Delivery) []amqp.Delivery {
	group := []amqp.Delivery{first}
	size := len(first.Body)
	timeout := time.After(inboxGather)
	for len(group) < inboxMessages && size < inboxBytes {
		select {
		case next, ok := <-r.deliveries:
			if !ok {
				return group
			}
			group = append(group, next)
			size += len(next.Body)
		case <-timeout:
			return group
		}
	}
	return group
}

// handle settles the messages that the team's function doesn't want, and stores the others. Those that are near the
// delivery limit go first, so that they don't wait for one that fails.
func (r *inboxReader) handle(ctx context.Context, group []amqp.Delivery) error {
	var messages, nearLimit []*inboxMessage
	for _, delivery := range group {
		m := r.newMessage(delivery)
		if m.isFromStream() { // only a warning, because a publisher can have copied that header into another queue
			r.quiet.WarnContext(ctx, "if this queue is a stream, the inbox skips the messages that arrive while it isn't connected")
		}
		if m.isNearLimit() {
			r.setAside(m, errNearLimit)
			nearLimit = append(nearLimit, m)
			continue
		}
		err := r.convert(m)
		switch {
		case waybill.IsCancel(err):
			err = r.channel.Ack(m.DeliveryTag, false)
		case waybill.IsPermanent(err):
			err = r.reject(ctx, m, err)
		case err != nil:
			r.setAside(m, err)
			messages, err = append(messages, m), nil
		default:
			messages = append(messages, m)
		}
		if err != nil {
			return r.failAfter(err)
		}
	}
	if err := r.save(ctx, nearLimit); err != nil {
		return err
	}
	return r.save(ctx, messages)
}

// save stores messages and acknowledges them. An error doesn't say which message is at fault, so a group that fails is
// halved.
func (r *inboxReader) save(ctx context.Context, messages []*inboxMessage) error {
	switch {
	case !r.alive():
		return r.cause
	case ctx.Err() != nil || len(messages) == 0:
		return ctx.Err()
	case len(messages) == 1:
		return r.saveOne(ctx, messages[0])
	}
	if r.write(ctx, r.store, messages...) == nil {
		return r.acknowledge(ctx, messages...)
	}
	half := len(messages) / 2
	if err := r.save(ctx, messages[:half]); err != nil {
		return err
	}
	return r.save(ctx, messages[half:])
}

// saveOne tries a message until it is stored or set aside, because later ones must not overtake it during an outage.
// Only an attempt that begins after a good probe can set it aside, or the last failure of an outage would do so.
//
// It goes on after RabbitMQ has taken the message back, because subscribing again would only use up a delivery. The
// exception is a message whose redelivery wouldn't be recognized as a copy.
func (r *inboxReader) saveOne(ctx context.Context, m *inboxMessage) error {
	var since time.Time // from then on, the database has worked but m has failed
	for failures := 1; ctx.Err() == nil; failures++ {
		if !r.alive() && m.isAnonymous() {
			return r.cause
		}
		began := time.Now()
		err := r.write(ctx, r.store, m)
		var giveUp bool
		switch {
		case err == nil:
			return r.acknowledge(ctx, m)
		case m.fault != nil && isTooLarge(err):
			return r.reject(ctx, m, err)
		case m.fault != nil: // it is already being set aside
		case isLocked(err) || r.probe(ctx) != nil:
			since = time.Time{}
		case r.isAtFault(ctx, m, err):
			giveUp = true
		case since.IsZero():
			since = time.Now()
			continue
		default:
			giveUp = began.Sub(since) >= r.patienceWith(err)
		}
		if giveUp {
			r.setAside(m, err)
			continue
		}
		r.quiet.WarnContext(ctx, "the inbox can't store a message, trying again", m.logged(), "error", err)
		clock.Sleep(ctx, retryWait(failures))
	}
	return ctx.Err()
}

// acknowledge usually needs only one frame, because all earlier messages of the channel are settled. That isn't true of
// messages that are near the delivery limit.
func (r *inboxReader) acknowledge(ctx context.Context, messages ...*inboxMessage) error {
	for _, m := range messages {
		switch {
		case m.isRepublished():
			r.quiet.WarnContext(ctx, "the inbox has skipped a message as a copy of an earlier one", m.logged())
		case m.fault != nil:
			r.log.WarnContext(ctx, "the inbox has set a message aside", m.logged(), "receiver", r.receiver(), "error", m.fault)
		case m.isAnonymous():
			r.quiet.WarnContext(ctx, "a message doesn't have a MessageId, so the inbox can't recognize its copies", m.logged())
		}
	}
	multiple := !errors.Is(messages[0].fault, errNearLimit)
	if multiple {
		messages = messages[len(messages)-1:]
	}
	for _, m := range messages {
		if err := r.channel.Ack(m.DeliveryTag, multiple); err != nil {
			return r.failAfter(err)
		}
	}
	return nil
}

func (r *inboxReader) reject(ctx context.Context, m *inboxMessage, reason error) error {
	const requeue = false
	r.log.ErrorContext(ctx, "the inbox has rejected a message", m.logged(), "error", reason)
	return r.channel.Reject(m.DeliveryTag, requeue)
}
