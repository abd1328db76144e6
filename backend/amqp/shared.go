package amqp

import (
	"context"
	"fmt"
	"time"
)

// shared is a connection that calls use one after the other. The first call opens it, and
// so does the next call after a failure.
type shared struct {
	open func(ctx context.Context) (*publisher, error)
	turn chan struct{} // has one element while a call uses the fields below

	conn   *publisher // nil if there is none
	closed bool

	failedAt time.Time // the last attempt to connect
	err      error     // of that attempt
}

// retryAfter is the shortest time between two attempts to connect.
const retryAfter = time.Second

// shared returns a connection whose name in RabbitMQ's tools contains the purpose.
func (b *Backend) shared(purpose string) *shared {
	open := func(ctx context.Context) (*publisher, error) { return b.newPublisher(ctx, purpose) }
	return &shared{open: open, turn: make(chan struct{}, 1)}
}

// use calls f with the connection. It returns an error if there is none.
func (s *shared) use(ctx context.Context, f func(*publisher)) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return fmt.Errorf("wait for other calls: %w", context.Cause(ctx))
	}
	if err := s.connect(ctx); err != nil {
		return err
	}
	f(s.conn)
	return nil
}

// borrow removes the connection. The caller closes it, or calls putBack.
func (s *shared) borrow(ctx context.Context) (borrowed *publisher, err error) {
	err = s.use(ctx, func(p *publisher) {
		borrowed = p
		s.conn = nil
	})
	return borrowed, err
}

func (s *shared) putBack(p *publisher) {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	s.closeConn()
	s.conn = p
}

func (s *shared) connect(ctx context.Context) (err error) {
	switch {
	case s.closed:
		return errClosed
	case s.conn != nil && s.conn.alive():
		return nil
	case time.Since(s.failedAt) < retryAfter:
		return s.err
	}
	s.closeConn()
	s.conn, err = s.open(ctx)
	if err != nil && ctx.Err() == nil { // otherwise the error concerns only this call
		s.failedAt, s.err = time.Now(), err
	}
	return err
}

func (s *shared) closeConn() {
	if s.conn != nil {
		s.conn.close()
		s.conn = nil
	}
}

func (s *shared) close() {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	s.closed = true
	s.closeConn()
}
