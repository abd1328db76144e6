package amqp

import (
	"context"
	"errors"
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
)

// delivery is a recorded message that is published now.
type delivery struct {
	*waybill.Delivery
	*publishing
	err error // why RabbitMQ does not accept the message
}

func newDelivery(d *waybill.Delivery) *delivery {
	m, err := publishingOf(d.Event)
	if err != nil {
		err = waybill.Permanent(fmt.Errorf("read the recorded message: %w", err))
	}
	if m.MessageId == "" {
		m.MessageId = d.IdempotencyKey()
	}
	return &delivery{Delivery: d, publishing: m, err: err}
}

// send publishes messages in order. An error means that RabbitMQ does not work. If a message
// is at fault, the message has the error.
func (s *sender) send(ctx context.Context, all []*delivery) error {
	for len(all) > 0 {
		n := distinct(all)
		if err := s.sendBatch(ctx, all[:n]); err != nil {
			return err
		}
		all = all[n:]
	}
	return nil
}

// distinct returns how many of the first messages can be in one batch. RabbitMQ identifies a
// message that it returns only by the MessageId.
func distinct(all []*delivery) int {
	seen := map[string]bool{}
	for i, d := range all {
		if d.mandatory && seen[d.MessageId] {
			return i
		}
		seen[d.MessageId] = d.mandatory || seen[d.MessageId]
	}
	return len(all)
}

// sendBatch publishes messages together. If RabbitMQ closes the channel because of one of them,
// it publishes each alone that is not confirmed.
func (s *sender) sendBatch(ctx context.Context, batch []*delivery) error {
	err := s.publish(ctx, batch)
	if _, ok := errors.AsType[refusal](err); !ok {
		return err
	}
	if len(batch) == 1 {
		batch[0].err = err
		return nil
	}
	for i, d := range batch {
		if d.err != nil || d.outcome == confirmed {
			continue
		}
		if err := s.sendBatch(ctx, batch[i:i+1]); err != nil {
			return err
		}
	}
	return nil
}

// publish publishes messages together, except those with an error.
func (s *sender) publish(ctx context.Context, batch []*delivery) (err error) {
	connectErr := s.publishers.use(ctx, func(p *publisher) {
		defer p.abandonWith(ctx)()
		p.checkExchanges(ctx, batch)
		var publishings []*publishing
		for _, d := range batch {
			if d.err == nil {
				publishings = append(publishings, d.publishing)
			}
		}
		if err = p.publish(ctx, publishings); isRefusal(err) {
			err = refusal{err}
		}
	})
	for _, d := range batch {
		switch d.outcome {
		case returned:
			d.err = fmt.Errorf("no queue takes the message: bind one to exchange %q with key %q", d.exchange, d.key)
		case refused:
			d.err = errRefused
		}
	}
	return errors.Join(connectErr, err)
}

// refusal is the reason why RabbitMQ closed the channel or the connection because of a message.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

// isRefusal leaves out a shutdown, a close by an operator and an internal error.
func isRefusal(err error) bool {
	reply, ok := errors.AsType[*amqp.Error](err)
	return ok && reply.Server && reply.Code != amqp.ConnectionForced && reply.Code != amqp.InternalError
}

// checkExchanges finds messages for exchanges that do not exist. RabbitMQ would close the channel
// because of them, and others could arrive twice.
func (p *publisher) checkExchanges(ctx context.Context, batch []*delivery) {
	checked := map[string]error{"": nil}
	for _, d := range batch {
		err, ok := checked[d.exchange]
		if !ok {
			err = p.checkExchange(ctx, d.exchange)
			checked[d.exchange] = err
		}
		d.err = errors.Join(d.err, err)
	}
}

func (p *publisher) checkExchange(ctx context.Context, name string) error {
	known := "exchange " + name
	if p.declared[known] || p.blocked != nil || !p.alive() {
		return nil
	}
	err := p.callAside(ctx, "look for exchange "+name, func(channel *amqp.Channel) error {
		return channel.ExchangeDeclarePassive(name, amqp.ExchangeDirect, true, false, false, false, nil)
	})
	p.declared[known] = err == nil
	if code(err) == amqp.NotFound {
		return err
	}
	return nil // publishing shows any other problem
}
