package bubble

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// Pipe returns the two ends of a connection in memory, whose deadlines count in simulated time. Unlike with
// [net.Pipe], a write does not wait for its reader, so both sides can write first, as they can with a socket.
func Pipe(address net.Addr) (client, server net.Conn) {
	var a, b end
	changed := sync.NewCond(new(sync.Mutex))
	a = end{peer: &b, address: address, changed: changed}
	b = end{peer: &a, address: address, changed: changed}
	return &a, &b
}

type end struct {
	peer    *end
	address net.Addr

	changed         *sync.Cond // its lock guards both ends
	unread          bytes.Buffer
	closed          bool
	readBy, writeBy time.Time
}

func hasPassed(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }

func (e *end) Read(data []byte) (int, error) {
	e.changed.L.Lock()
	defer e.changed.L.Unlock()
	for {
		switch {
		case e.closed:
			return 0, e.failure("read", net.ErrClosed)
		case hasPassed(e.readBy):
			return 0, e.failure("read", os.ErrDeadlineExceeded)
		case e.unread.Len() > 0:
			return e.unread.Read(data)
		case e.peer.closed:
			return 0, io.EOF
		}
		e.wait()
	}
}

// wait returns after a change, or at the deadline for reads.
func (e *end) wait() {
	if !e.readBy.IsZero() {
		timer := time.AfterFunc(time.Until(e.readBy), func() { _ = e.change(func() {}) })
		defer timer.Stop()
	}
	e.changed.Wait()
}

// Write succeeds even if the peer has closed, like the first such write to a socket.
func (e *end) Write(data []byte) (int, error) {
	e.changed.L.Lock()
	defer e.changed.L.Unlock()
	switch {
	case e.closed:
		return 0, e.failure("write", net.ErrClosed)
	case hasPassed(e.writeBy):
		return 0, e.failure("write", os.ErrDeadlineExceeded)
	}
	e.changed.Broadcast()
	return e.peer.unread.Write(data)
}

func (e *end) failure(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Addr: e.address, Err: err}
}

func (e *end) change(f func()) error {
	e.changed.L.Lock()
	defer e.changed.L.Unlock()
	f()
	e.changed.Broadcast()
	return nil
}

func (e *end) Close() error                       { return e.change(func() { e.closed = true }) }
func (e *end) SetDeadline(t time.Time) error      { return e.change(func() { e.readBy, e.writeBy = t, t }) }
func (e *end) SetReadDeadline(t time.Time) error  { return e.change(func() { e.readBy = t }) }
func (e *end) SetWriteDeadline(t time.Time) error { return e.change(func() { e.writeBy = t }) }
func (e *end) LocalAddr() net.Addr                { return e.address }
func (e *end) RemoteAddr() net.Addr               { return e.address }
