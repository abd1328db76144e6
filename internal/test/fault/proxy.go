// Package fault has a TCP proxy for tests, which breaks the connections between a client
// and its server.
package fault

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"
)

const dialTimeout = 5 * time.Second // from the proxy to the server

// Proxy forwards connections to one server. Each method replaces the effect of the previous
// one. The methods are safe for use by many goroutines. The address never changes.
type Proxy struct {
	t      testing.TB
	target string
	addr   string

	toServer, toClient gate
	running            sync.WaitGroup

	mu       sync.Mutex
	listener net.Listener // nil while connections are refused
	links    map[*net.TCPConn]context.CancelFunc
}

// NewProxy starts a proxy on loopback for a server at host:port. It stops at the end of
// the test.
func NewProxy(t testing.TB, target string) *Proxy {
	t.Helper()
	listener, err := listen()
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{t: t, target: target, addr: listener.Addr().String(), links: map[*net.TCPConn]context.CancelFunc{}}
	p.serve(listener)
	t.Cleanup(func() {
		p.Cut()
		p.running.Wait()
	})
	return p
}

// listen chooses a port below those of outgoing connections, so that the port is still free
// when the proxy accepts connections again.
func listen() (net.Listener, error) {
	for range 100 {
		listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", 22000+rand.IntN(8000)))
		if err == nil {
			return listener, nil
		}
	}
	return nil, errors.New("no free port between 22000 and 30000")
}

// Addr returns the host:port for the client.
func (p *Proxy) Addr() string { return p.addr }

// Cut resets all connections and refuses new ones. Bytes in transit are lost.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listener != nil {
		p.listener.Close()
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
	if p.listener != nil {
		return
	}
	listener, err := net.Listen("tcp", p.addr)
	if err != nil {
		p.t.Errorf("accept connections again: %v", err)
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
			p.accept(listener, conn.(*net.TCPConn))
		}
	})
}

// accept forwards a connection, unless Cut was called after it was accepted.
func (p *Proxy) accept(listener net.Listener, client *net.TCPConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listener != listener {
		reset(client)
		return
	}
	ctx, abort := context.WithCancel(context.Background())
	p.links[client] = abort
	p.running.Go(func() {
		defer abort()
		p.forward(ctx, abort, client)
		p.mu.Lock()
		delete(p.links, client)
		p.mu.Unlock()
	})
}
