// Package fault has a TCP proxy for tests, which breaks the connections between a client
// and its server.
package fault

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/loopback"
)

// Proxy forwards connections to one server. Each method replaces the effect of the previous
// one. The methods are safe for use by many goroutines. The address never changes.
type Proxy struct {
	t      testing.TB
	target atomic.Pointer[string]
	addr   string

	toServer, toClient gate
	running            sync.WaitGroup

	mu       sync.Mutex
	refuses  bool
	listener net.Listener // nil while connections are refused, and in a bubble
	links    map[net.Conn]context.CancelFunc
}

// NewProxy starts a proxy on loopback for a server at host:port. It stops at the end of
// the test.
func NewProxy(t testing.TB, target string) *Proxy {
	t.Helper()
	addr, err := loopback.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{t: t, addr: addr, links: map[net.Conn]context.CancelFunc{}}
	p.Redirect(target)
	if bubble.Inside(t) {
		inBubbles.Store(addr, p)
	}
	p.Restore()
	t.Cleanup(func() {
		p.Cut()
		p.running.Wait()
	})
	return p
}

var inBubbles sync.Map // *Proxy by address

// InBubble returns the proxy that a test in simulated time has at an address, or nil. Such a proxy has no socket.
// The clients of package services reach it through Connect.
func InBubble(address string) *Proxy {
	found, _ := inBubbles.Load(address)
	p, _ := found.(*Proxy)
	return p
}

// Connect returns a connection in memory to the proxy.
func (p *Proxy) Connect(dial Dial) (net.Conn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	address := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(p.addr))
	if p.refuses {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: address, Err: syscall.ECONNREFUSED}
	}
	client, accepted := bubble.Pipe(address)
	p.link(accepted, dial)
	return client, nil
}

// Addr returns the host:port for the client.
func (p *Proxy) Addr() string { return p.addr }

// Redirect sends new connections to another server, like a changed DNS name. It leaves open connections and the effects
// of other methods alone.
func (p *Proxy) Redirect(target string) { p.target.Store(&target) }

// Cut resets all connections and refuses new ones. Bytes in transit are lost.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refuses = true
	if p.listener != nil {
		_ = loopback.StopListening(p.listener)
		p.listener = nil
	}
	for _, abort := range p.links {
		abort()
	}
	p.hold(false, false)
}

// Hold keeps connections open and forwards nothing, like a network without a route. The
// proxy accepts new connections. Bytes that it has already read can still arrive.
func (p *Proxy) Hold() { p.listen(true, true) }

// HoldToServer forwards only bytes from the server.
func (p *Proxy) HoldToServer() { p.listen(true, false) }

// HoldToClient forwards only bytes from the client. The server handles requests, but its
// answers do not arrive.
func (p *Proxy) HoldToClient() { p.listen(false, true) }

// Delay forwards each answer of the server after a delay.
func (p *Proxy) Delay(delay time.Duration) {
	p.listen(false, false)
	p.toClient.delay.Store(int64(delay))
}

// Restore forwards everything again, first the bytes that were held.
func (p *Proxy) Restore() { p.listen(false, false) }

// listen accepts connections and holds the given directions.
func (p *Proxy) listen(toServer, toClient bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hold(toServer, toClient)
	p.refuses = false
	if p.listener != nil || InBubble(p.addr) != nil {
		return
	}
	listener, err := net.Listen("tcp", p.addr)
	if err != nil {
		p.t.Errorf("accept connections: %v", err)
		return
	}
	p.serve(listener)
}

func (p *Proxy) hold(toServer, toClient bool) {
	p.toClient.delay.Store(0)
	p.toServer.set(!toServer)
	p.toClient.set(!toClient)
}

// serve accepts connections until the listener is closed.
func (p *Proxy) serve(listener net.Listener) {
	p.listener = listener
	p.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			p.accept(listener, conn)
		}
	})
}

// accept forwards a connection, unless Cut was called after it was accepted.
func (p *Proxy) accept(listener net.Listener, client net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listener != listener {
		reset(client)
		return
	}
	p.link(client, dialTCP)
}

// link forwards a connection in the background. The caller holds p.mu.
func (p *Proxy) link(client net.Conn, dial Dial) {
	ctx, abort := context.WithCancel(context.Background())
	p.links[client] = abort
	p.running.Go(func() {
		defer abort()
		p.forward(ctx, abort, client, dial)
		p.mu.Lock()
		delete(p.links, client)
		p.mu.Unlock()
	})
}
