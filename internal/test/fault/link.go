package fault

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// forward copies bytes between a client and the server until both have closed their
// side. If one connection breaks or ctx ends, it resets both. abort ends ctx.
func (p *Proxy) forward(ctx context.Context, abort func(), client net.Conn, dial Dial) {
	if p.toServer.wait(ctx) != nil {
		reset(client)
		return
	}
	server, err := dial(ctx, *p.target.Load())
	if err != nil {
		reset(client)
		return
	}
	stop := context.AfterFunc(ctx, func() {
		reset(client)
		reset(server)
	})
	var both sync.WaitGroup
	both.Go(func() { copyBytes(ctx, abort, server, client, &p.toServer) })
	both.Go(func() { copyBytes(ctx, abort, client, server, &p.toClient) })
	both.Wait()
	if stop() {
		client.Close()
		server.Close()
	}
}

// Dial connects a proxy to its server.
type Dial func(ctx context.Context, address string) (net.Conn, error)

func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// copyBytes copies one direction. It forwards bytes and the end of the connection only
// while the gate is open.
func copyBytes(ctx context.Context, abort func(), to, from net.Conn, g *gate) {
	buf := make([]byte, 32<<10)
	for {
		n, readErr := from.Read(buf)
		if g.wait(ctx) != nil {
			return
		}
		if delay := time.Duration(g.delay.Load()); delay > 0 {
			time.Sleep(delay)
		}
		if n > 0 {
			if _, err := to.Write(buf[:n]); err != nil {
				abort()
				return
			}
		}
		if errors.Is(readErr, io.EOF) {
			if socket, ok := to.(*net.TCPConn); ok {
				_ = socket.CloseWrite()
			} else {
				abort()
			}
			return
		}
		if readErr != nil {
			abort()
			return
		}
	}
}

// reset closes a connection so that the other side gets an error instead of EOF.
func reset(conn net.Conn) {
	if socket, ok := conn.(*net.TCPConn); ok {
		_ = socket.SetLinger(0)
	}
	_ = conn.Close()
}

// gate opens and closes one direction of all connections. The zero gate is open.
type gate struct {
	delay atomic.Int64 // of each read, in nanoseconds

	mu     sync.Mutex
	opened chan struct{} // nil while open, closed when it opens
}

func (g *gate) set(open bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !open && g.opened == nil {
		g.opened = make(chan struct{})
	}
	if open && g.opened != nil {
		close(g.opened)
		g.opened = nil
	}
}

// wait returns nil when the gate is open, or the context's error.
func (g *gate) wait(ctx context.Context) error {
	g.mu.Lock()
	opened := g.opened
	g.mu.Unlock()
	if opened == nil {
		return ctx.Err()
	}
	select {
	case <-opened:
		return ctx.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
}
