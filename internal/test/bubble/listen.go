package bubble

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
)

var (
	listeners sync.Map // *listener by address
	lastPort  atomic.Int64
)

// Listen returns a listener in memory for a server of the test. Only [Dial] reaches it.
func Listen() net.Listener {
	l := &listener{
		address: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(lastPort.Add(1))},
		conns:   make(chan net.Conn),
	}
	l.open, l.close = context.WithCancel(context.Background())
	listeners.Store(l.address.String(), l)
	return l
}

// Dial connects to a listener of [Listen]. Every other address refuses the connection.
func Dial(_ context.Context, network, address string) (net.Conn, error) {
	if found, ok := listeners.Load(address); ok {
		l := found.(*listener)
		client, server := Pipe(l.address)
		select {
		case l.conns <- server:
			return client, nil
		case <-l.open.Done():
		}
	}
	return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
}

type listener struct {
	address net.Addr
	conns   chan net.Conn
	open    context.Context
	close   context.CancelFunc
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.close()
	return nil
}

func (l *listener) Addr() net.Addr { return l.address }
