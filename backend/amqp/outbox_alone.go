package amqp

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	// patience is how long other messages wait for one that is published alone, while a queue is silent.
	patience = time.Second
	// shortPatience replaces it if the route has blocked a channel before.
	shortPatience = 100 * time.Millisecond
	pingTimeout   = 2 * time.Second
)

// sendAlone publishes one message, so that a failure is known to be its own. A slow message keeps
// the connection and ends in the background, because its queue can block the whole channel.
func (s *sender) sendAlone(ctx context.Context, d *delivery) error {
	p, err := s.publishers.borrow(ctx)
	if err != nil {
		return err
	}
	deadline, _ := ctx.Deadline()
	wait := max(time.Until(deadline), patience)
	if d.Attempt == 1 { // a channel can keep waiting for a lost leader, while a new one works
		wait = min(wait, confirmTimeout)
	}
	done := make(chan error, 1)
	go func() { done <- p.publishAlone(s.running, d.publishing, wait) }()
	select {
	case err := <-done:
		s.publishers.putBack(p)
		return s.sentAlone(d, err)
	case <-time.After(s.routes.patience(d)):
	}
	r := s.routes.add(d)
	r.busy = true
	d.background = true
	s.background.Go(func() {
		defer p.close()
		err := <-done
		s.mu.Lock()
		defer s.mu.Unlock()
		r.busy = false
		_ = s.sentAlone(d, err) // the next batch reports an outage
		s.end(d)
		_ = s.finish(ctx) // Room tries again
	})
	return nil
}

// publishAlone returns errSilent only if RabbitMQ still answers other requests.
func (p *publisher) publishAlone(ctx context.Context, m *publishing, wait time.Duration) error {
	ctx, cancel := withTimeout(ctx, wait+pingTimeout)
	defer cancel()
	defer p.abandonWith(ctx)()
	err := p.publishWithin([]*publishing{m}, wait)
	if errors.Is(err, errSilent) {
		defer p.abandon(err)
		if err := p.callAside(ctx, "open a channel", func(*amqp.Channel) error { return nil }); err != nil {
			return err
		}
	}
	return err
}

// sentAlone returns err unless the message is at fault.
func (s *sender) sentAlone(d *delivery, err error) error {
	switch {
	case errors.Is(err, errSilent):
		d.err = fmt.Errorf("%w: a queue of exchange %q with key %q is not available: start its nodes",
			err, d.exchange, d.key)
		s.routes.silentAt = time.Now()
		s.routes.failHarmfully(d)
	case isRefusal(err):
		d.err = err
		// Unlike a size, a permission or a user concerns the whole route.
		if code(err) == amqp.AccessRefused || strings.Contains(err.Error(), "user_id") {
			s.routes.failHarmfully(d)
		}
	default:
		s.noteAnswer(d)
		return err
	}
	return nil
}
