package amqp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/base/clock"
)

// publisher is a session with a channel that only publishes. Only one call uses it at a time.
type publisher struct {
	*session
	backend  *Backend
	channel  *amqp.Channel
	declared map[string]bool      // queues that this session has declared
	returns  chan amqp.Return     // messages without a queue; each arrives before its confirm
	alarms   <-chan amqp.Blocking // RabbitMQ reports the first one only after a message was published
	blocked  error                // why RabbitMQ accepts no messages, or nil
}

func (b *Backend) newPublisher(ctx context.Context, purpose string) (*publisher, error) {
	s, err := b.dialer.dial(ctx, purpose)
	if err != nil {
		return nil, err
	}
	p := &publisher{
		session: s, backend: b, declared: make(map[string]bool),
		// The library drops returns that do not fit. An earlier batch can be returned late.
		returns: make(chan amqp.Return, 4*batchSize),
		alarms:  s.conn.NotifyBlocked(make(chan amqp.Blocking, 8)),
	}
	err = s.call(ctx, "open a channel", func() (err error) {
		if p.channel, err = s.conn.Channel(); err != nil {
			return err
		}
		p.channel.NotifyReturn(p.returns)
		return p.channel.Confirm(noWait)
	})
	if err != nil {
		s.close()
		return nil, err
	}
	p.watch("channel", p.channel.NotifyClose(make(chan *amqp.Error, 1)))
	return p, nil
}

// abandonWith ends the session when ctx ends, because only that interrupts writes and confirms.
func (p *publisher) abandonWith(ctx context.Context) (release func() bool) {
	return context.AfterFunc(ctx, func() {
		p.abandon(fmt.Errorf("publish to RabbitMQ at %s: %w", p.place, context.Cause(ctx)))
	})
}

// prepare returns an error if the queue cannot accept messages now.
func (p *publisher) prepare(ctx context.Context, queue string) error {
	p.readAlarms()
	if p.blocked != nil || p.declared[queue] {
		return p.blocked // do not declare the queue, because RabbitMQ would not answer
	}
	if err := p.backend.declare(ctx, p.session, queue); err != nil {
		return err
	}
	p.declared[queue] = true
	return nil
}

// publishing is a message to publish, and what became of it. In a batch, messages with the
// flag mandatory need different returnIDs.
type publishing struct {
	exchange, key string
	mandatory     bool
	amqp.Publishing
	leaseEnd time.Time // of an Outbox's message; otherwise zero

	outcome outcome
	confirm *amqp.DeferredConfirmation
}

// returnID is what identifies a message that RabbitMQ returns.
type returnID struct{ exchange, key, messageID string }

func (m *publishing) returnID() returnID { return returnID{m.exchange, m.key, m.MessageId} }

// isLate reports whether m must stay unsent, because another process may have published it and later messages.
func (m *publishing) isLate() bool {
	return m.outcome == unsent && !m.leaseEnd.IsZero() && clock.HasPassed(m.leaseEnd)
}

type outcome int

const (
	unsent    outcome = iota // not published
	unknown                  // RabbitMQ may have it
	confirmed                // RabbitMQ has it
	refused                  // a queue is full or not available
	returned                 // no queue takes it
)

// publish sends up to batchSize messages, waits for their confirms, and sets their outcomes.
// It publishes refused ones again. An error is a failure of the session. Then the outcome of
// some messages is unsent or unknown.
func (p *publisher) publish(ctx context.Context, batch []*publishing) error {
	err := p.publishOnce(batch)
	for try := 1; try < publishTries && err == nil; try++ {
		var again []*publishing
		for _, m := range batch {
			if m.outcome == refused {
				again = append(again, m)
			}
		}
		if len(again) == 0 {
			break
		}
		if !clock.Sleep(ctx, publishWait) {
			return nil
		}
		err = p.publishOnce(again)
	}
	return err
}

// publishOnce waits for the confirms as long as the session lives.
func (p *publisher) publishOnce(batch []*publishing) error {
	return p.publishWithin(batch, math.MaxInt64)
}

var errSilent = errors.New("RabbitMQ did not confirm the message")

const pingTimeout = 2 * time.Second

// publishWithin publishes each message once. It returns errSilent if confirms are missing after wait, although
// RabbitMQ answers a later request. If the whole connection is late, the confirms arrive before that answer.
func (p *publisher) publishWithin(batch []*publishing, wait time.Duration) (err error) {
	p.readReturns() // discards those of earlier batches
	for _, m := range batch {
		m.outcome, m.confirm = unsent, nil
	}
	err = p.sendAll(batch)
	late := p.awaitConfirms(batch, time.After(wait))
	if late {
		ctx, cancel := withTimeout(context.Background(), pingTimeout)
		defer cancel()
		_ = p.callAside(ctx, "wait for confirms", func(*amqp.Channel) error { return nil })
	}
	return cmp.Or(p.setOutcomes(batch, late && p.alive()), err)
}

func (p *publisher) sendAll(batch []*publishing) (err error) {
	p.socket.combine()
	for _, m := range batch {
		if m.isLate() {
			break
		}
		if err = p.send(m); err != nil {
			break
		}
	}
	flushErr := p.socket.flush()
	if errors.Is(err, amqp.ErrClosed) {
		<-p.dead // the library reports it with the reason
		return p.cause
	}
	return cmp.Or(err, p.written(flushErr))
}

func (p *publisher) send(m *publishing) (err error) {
	p.readAlarms()
	if p.blocked != nil {
		return p.blocked
	}
	const immediate = false
	m.confirm, err = p.channel.PublishWithDeferredConfirm(m.exchange, m.key, m.mandatory, immediate, m.Publishing)
	if errors.Is(err, amqp.ErrClosed) { // nothing was written
		return err
	}
	m.outcome = unknown
	return p.written(err)
}

// written ends the session if a write has failed.
func (p *publisher) written(err error) error {
	if err == nil {
		return nil
	}
	return p.failAfter(fmt.Errorf("publish to RabbitMQ at %s: %w", p.place, err))
}

// awaitConfirms returns when all messages are confirmed, the session is dead, the time is over, or
// an alarm begins. RabbitMQ confirms nothing during an alarm.
func (p *publisher) awaitConfirms(batch []*publishing, timeout <-chan time.Time) (late bool) {
	for _, m := range batch {
		for confirmed := m.confirm == nil; !confirmed; {
			if p.blocked != nil {
				return false
			}
			select {
			case <-m.confirm.Done():
				confirmed = true
			case <-p.dead:
				return false
			case <-timeout:
				return true
			case alarm, ok := <-p.alarms:
				if !ok {
					return false // the connection has closed
				}
				p.recordAlarm(alarm)
			}
		}
	}
	return false
}

// setOutcomes sets the outcomes of the messages that were sent. It returns an error if RabbitMQ has
// not answered for all of them.
func (p *publisher) setOutcomes(batch []*publishing, late bool) (err error) {
	// When the channel closes, the library reports unconfirmed messages as refused. So only
	// answers count that arrived before IsClosed was checked.
	answered := make([]bool, len(batch))
	for i, m := range batch {
		if m.confirm == nil {
			continue
		}
		select {
		case <-m.confirm.Done():
			answered[i] = true
		default:
		}
	}
	closed := p.channel.IsClosed()
	back := p.readReturns()
	for i, m := range batch {
		switch {
		case m.confirm == nil:
		case m.mandatory && back[m.returnID()]:
			m.outcome = returned
		case answered[i] && m.confirm.Acked():
			m.outcome = confirmed
		case answered[i] && !closed:
			m.outcome = refused
		case p.blocked != nil:
			err = p.blocked
		case late && !closed:
			err = errSilent
		default:
			<-p.dead // the library reports it with the reason
			err = p.cause
		}
	}
	return err
}

// readReturns returns the ids of the messages that RabbitMQ has returned.
func (p *publisher) readReturns() map[returnID]bool {
	ids := make(map[returnID]bool)
	for {
		select {
		case message, ok := <-p.returns:
			if !ok {
				return ids
			}
			ids[returnID{message.Exchange, message.RoutingKey, message.MessageId}] = true
		default:
			return ids
		}
	}
}

func (p *publisher) readAlarms() {
	for {
		select {
		case alarm, ok := <-p.alarms:
			if !ok {
				return
			}
			p.recordAlarm(alarm)
		default:
			return
		}
	}
}

func (p *publisher) recordAlarm(alarm amqp.Blocking) {
	p.blocked = nil
	if alarm.Active {
		p.blocked = p.alarmError(alarm)
	}
}

func (s *session) alarmError(alarm amqp.Blocking) error {
	return fmt.Errorf("RabbitMQ at %s accepts no messages: %s: free memory or disk space there", s.place, alarm.Reason)
}
