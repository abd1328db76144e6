package memstore

import (
	"context"

	"github.com/waybill-go/waybill/store"
)

// listener is a call of Listen.
type listener struct {
	lane   string
	signal chan struct{} // has room for one notification
	broken chan error
}

func (s *Store) Listen(ctx context.Context, request store.ListenRequest) error {
	if err := s.call(ctx, &s.before, "Listen", request.Lane); err != nil {
		return err
	}
	if s.tx != nil {
		return store.ErrNoNotifications
	}
	l := &listener{lane: request.Lane, signal: make(chan struct{}, 1), broken: make(chan error, 1)}
	s.db.mu.Lock()
	s.db.listeners[l] = true
	s.db.mu.Unlock()
	defer func() {
		s.db.mu.Lock()
		delete(s.db.listeners, l)
		s.db.mu.Unlock()
	}()
	request.Notify()
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-l.broken:
			return err
		case <-l.signal:
			request.Notify()
		}
	}
}

// StopListening makes every call of Listen return the error, as if its connection had
// broken.
func (s *Store) StopListening(err error) {
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	for l := range s.db.listeners {
		select {
		case l.broken <- err:
		default:
		}
	}
}

// notifyAbout notifies the lane of a row that is due, once the statement has committed.
func (t *statement) notifyAbout(row Row) {
	receiver := t.info.Registry.Receiver(row.Receiver)
	if receiver != nil && !row.AvailableAt.After(t.now) {
		t.due.put(receiver.Lane, true)
	}
}

func (db *database) notify(lane string) {
	for l := range db.listeners {
		if l.lane != lane {
			continue
		}
		select {
		case l.signal <- struct{}{}:
		default: // it has not seen the last one yet
		}
	}
}
