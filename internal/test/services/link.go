package services

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/fault"
)

// A client in a bubble cannot use a socket directly. Its deadlines would count on the wall clock, and a client that
// waits for notifications would stop the simulated clock for good. So the client gets a pipe in memory, and a link
// copies between the pipe and the socket. The link reads the socket only while the server owes an answer. Therefore
// a request takes no simulated time, and the clock moves between requests.
//
// Two things arrive because of another connection's request: a notification, and the answer to a statement that
// has waited for a lock. When a request that can cause them ends, or begins to wait for a lock itself, the test's other
// links to that server look for them before the clock can move.

// protocol follows the conversation on one connection.
type protocol interface {
	// send gets bytes of the client, and returns those for the server.
	send(data []byte) []byte
	// receive gets bytes of the server, and returns those for the client.
	receive(data []byte) []byte
	owesAnswer() bool
	// affectsOthers reports whether the last request can have notified, unblocked or ended another connection.
	affectsOthers() bool
	waitsForLock() bool
	// probe returns a request whose answer follows all pending notifications, or nil if the client is not
	// subscribed. The client does not get that answer.
	probe() []byte
}

const (
	chunkSize = 32 << 10
	maxChunks = 1024                 // of requests that wait for their turn
	lockCheck = 5 * time.Millisecond // of the wall clock, after which a link asks whether a lock delays the answer
)

// network has the links of one test.
type network struct {
	links   sync.Map // with *link as its keys
	running sync.WaitGroup

	mu    sync.Mutex // keeps dial from adding to running while end waits for it
	ended bool       // the test is over
}

var networks sync.Map // by the name of the test

func networkOf(t testing.TB) *network {
	found, existed := networks.LoadOrStore(t.Name(), new(network))
	n := found.(*network)
	if !existed {
		t.Cleanup(func() {
			networks.Delete(t.Name())
			n.end()
		})
	}
	return n
}

// end closes the links and refuses new ones, because a client can still connect in the background.
func (n *network) end() {
	n.mu.Lock()
	n.ended = true
	n.mu.Unlock()
	for l := range n.links.Range {
		l.(*link).pipe.Close()
	}
	n.running.Wait()
}

type link struct {
	network  *network
	protocol protocol
	address  string // of the server
	server   *net.TCPConn
	pipe     net.Conn
	buffer   []byte

	requests chan []byte
	closed   chan struct{} // by the client
	activity clock.Signal  // of another link
}

func (n *network) dial(ctx context.Context, address string, p protocol) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if proxy := fault.InBubble(address); proxy != nil {
		return proxy.Connect(func(ctx context.Context, target string) (net.Conn, error) { return n.dial(ctx, target, p) })
	}
	server, err := net.Dial("tcp", address) // without the context, because its deadline would become a real one
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ended {
		server.Close()
		return nil, net.ErrClosed
	}
	client, pipe := bubble.Pipe(server.RemoteAddr())
	l := &link{
		network: n, protocol: p, address: address, server: server.(*net.TCPConn), pipe: pipe,
		buffer:   make([]byte, chunkSize),
		requests: make(chan []byte, maxChunks),
		closed:   make(chan struct{}), activity: clock.NewSignal(),
	}
	if p, isMySQL := p.(*mysqlProtocol); isMySQL {
		p.exchange = l.exchange
	}
	n.links.Store(l, true)
	n.running.Go(l.readRequests)
	n.running.Go(func() {
		l.forward()
		server.Close()
		pipe.Close()
		n.links.Delete(l)
		l.signalOthers()
	})
	return client, nil
}

func (l *link) readRequests() {
	defer close(l.closed)
	defer close(l.requests)
	buffer := make([]byte, chunkSize)
	for {
		n, err := l.pipe.Read(buffer)
		if err != nil {
			return
		}
		l.requests <- bytes.Clone(buffer[:n])
	}
}

// forward returns when either side has closed the connection.
func (l *link) forward() {
	if l.exchange(nil) != nil { // the server can speak first
		return
	}
	for {
		select {
		case request, open := <-l.requests:
			if !open {
				l.endSession()
				return
			}
			if l.exchange(l.protocol.send(request)) != nil {
				return
			}
			if l.protocol.affectsOthers() {
				l.signalOthers()
			}
		case <-l.activity:
			if probe := l.protocol.probe(); probe != nil && l.exchange(probe) != nil {
				return
			}
		}
	}
}

// endSession waits until the server has closed its side, and so has released the session's locks.
func (l *link) endSession() {
	err := l.server.CloseWrite()
	for err == nil {
		err = l.read()
	}
}

func (l *link) exchange(request []byte) error {
	_, err := l.server.Write(request)
	for err == nil && l.protocol.owesAnswer() {
		err = l.read()
	}
	return err
}

// read passes on the server's next bytes. It lets the clock move only while the server waits for a lock.
func (l *link) read() error {
	for wait := lockCheck; ; wait = min(2*wait, time.Second) {
		_ = l.server.SetReadDeadline(time.Now().Add(wait)) // Read reports a closed socket
		n, err := l.server.Read(l.buffer)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			if answer := l.protocol.receive(l.buffer[:n]); len(answer) > 0 {
				_, _ = l.pipe.Write(answer) // the client may have left
			}
			return err
		}
		if l.protocol.waitsForLock() {
			if err := l.awaitLock(); err != nil {
				return err
			}
		}
	}
}

// awaitLock lets the clock move until the session no longer waits for a lock.
func (l *link) awaitLock() error {
	l.signalOthers() // the request may have freed a lock before it got here
	for {
		select {
		case <-l.activity:
		case <-l.closed:
			return net.ErrClosed
		}
		if !l.protocol.waitsForLock() {
			return nil
		}
	}
}

func (l *link) signalOthers() {
	for other := range l.network.links.Range {
		if other := other.(*link); other != l && other.address == l.address {
			other.activity.Send()
		}
	}
}
