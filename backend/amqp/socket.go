package amqp

import (
	"bufio"
	"net"
	"sync"
	"time"
)

const (
	writeTimeout = 15 * time.Second
	writeBuffer  = 32 << 10
)

// socket is the network connection of the library. If the server stops reading, a write
// blocks the library, and so does closing the connection. So writes have a deadline, and
// kill closes the socket directly.
type socket struct {
	net.Conn

	mu        sync.Mutex
	buffer    *bufio.Writer
	combining bool
}

func newSocket(conn net.Conn) *socket {
	return &socket{Conn: conn, buffer: bufio.NewWriterSize(timedWriter{conn}, writeBuffer)}
}

func (s *socket) Write(data []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, err := s.buffer.Write(data)
	if err == nil && !s.combining {
		err = s.buffer.Flush()
	}
	return n, err
}

// combine collects writes until flush, because the library sends each message in its own packet.
func (s *socket) combine() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.combining = true
}

func (s *socket) flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.combining = false
	return s.buffer.Flush()
}

func (s *socket) kill() { _ = s.Conn.Close() }

type timedWriter struct{ conn net.Conn }

func (w timedWriter) Write(data []byte) (int, error) {
	if err := w.conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return 0, err
	}
	return w.conn.Write(data)
}
