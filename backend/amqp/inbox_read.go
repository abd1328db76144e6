package amqp

import (
	"context"
	"errors"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
)

// inboxReader is one subscription of an Inbox. It settles the messages in the order in which they arrive.
type inboxReader struct {
	*Inbox
	*session
	channel    *amqp.Channel
	deliveries <-chan amqp.Delivery
	stuck      *inboxMessage // the database has refused it so far
}

var errUnsubscribed = errors.New("RabbitMQ has cancelled the subscription, as it does when the queue is deleted")

func (r *inboxReader) subscribe() (err error) {
	const tag, autoAck, noLocal, size, global = "", false, false, 0, false
	if r.channel, err = r.conn.Channel(); err != nil {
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
			err = r.probe(ctx, nil)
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
	group, size := []amqp.Delivery{first}, len(first.Body)
	timeout := time.After(inboxGather)
	for len(group) < inboxMessages && size < inboxBytes {
		select {
		case next, ok := <-r.deliveries:
			if !ok {
				return group
			}
			group, size = append(group, next), size+len(next.Body)
		case <-timeout:
			return group
		}
	}
	return group
}

// handle settles the messages that the team's function doesn't want, and stores the others.
func (r *inboxReader) handle(ctx context.Context, group []amqp.Delivery) error {
	var messages []*inboxMessage
	for _, delivery := range group {
		m := r.newMessage(delivery)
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
	return r.save(ctx, messages)
}

// save stores messages and acknowledges them. An error doesn't say which message is at fault, so a group that fails is
// halved. A single message is tried until it is stored, because later ones must not overtake it during an outage.
func (r *inboxReader) save(ctx context.Context, messages []*inboxMessage) error {
	for failures := 1; len(messages) > 0; failures++ {
		if !r.alive() {
			return r.cause
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		err := r.write(ctx, r.store, messages)
		switch half := len(messages) / 2; {
		case err == nil:
			r.stuck = nil
			return r.acknowledge(ctx, messages)
		case half > 0:
			r.stuck = messages[0]
			if err := r.save(ctx, messages[:half]); err != nil {
				return err
			}
			return r.save(ctx, messages[half:])
		case isTooLarge(err):
			r.stuck = nil
			return r.reject(ctx, messages[0], err)
		}
		r.stuck = messages[0]
		r.quiet.WarnContext(ctx, "the inbox can't store a message, trying again", messages[0].logged(), "error", err)
		clock.Sleep(ctx, retryWait(failures))
	}
	return nil
}

// acknowledge needs only one frame, because all earlier messages of the channel are settled.
func (r *inboxReader) acknowledge(ctx context.Context, messages []*inboxMessage) error {
	for _, m := range messages {
		if m.fault != nil {
			r.log.WarnContext(ctx, "the inbox has set a message aside", m.logged(), "receiver", r.receiver(), "error", m.fault)
		} else if m.isAnonymous() {
			r.quiet.WarnContext(ctx, "a message doesn't have a MessageId, so the inbox can't recognize its copies", m.logged())
		}
	}
	const multiple = true
	if err := r.channel.Ack(messages[len(messages)-1].DeliveryTag, multiple); err != nil {
		return r.failAfter(err)
	}
	return nil
}

func (r *inboxReader) reject(ctx context.Context, m *inboxMessage, reason error) error {
	const requeue = false
	r.log.ErrorContext(ctx, "the inbox has rejected a message", m.logged(), "error", reason)
	return r.channel.Reject(m.DeliveryTag, requeue)
}
