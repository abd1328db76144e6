package load

import (
	"context"
	"errors"
	"io"
	"net"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill/bench/internal/scratch"
)

// network delays the answers of servers, without limiting their bandwidth.
type network struct {
	delay atomic.Int64 // in nanoseconds
}

// addDelay replaces the URLs of the servers with those of proxies, if the run has a Delay.
func (r *run) addDelay() (err error) {
	if r.Delay == 0 {
		return nil
	}
	servers := []*string{&r.Redis, &r.AMQP}
	if r.OnMySQL {
		servers = append(servers, &r.MySQL)
	} else if !r.Pooled { // otherwise addPooler puts the delay in front of PgBouncer
		servers = append(servers, &r.Postgres)
	}
	for _, server := range servers {
		if *server, err = r.network.proxy(&r.env.Cleanup, *server); err != nil {
			return err
		}
	}
	r.env.Redis, r.env.AMQP = r.Redis, r.AMQP
	r.network.delay.Store(int64(r.Delay))
	return nil
}

// proxy returns a URL on loopback that leads to the server.
func (n *network) proxy(cleanup *scratch.Cleanup, server string) (string, error) {
	u, err := url.Parse(server)
	if err != nil || u.Port() == "" {
		return "", errors.New("delay answers: the URLs of the servers need a host and a port")
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	cleanup.OnEnd(func(context.Context) error { return listener.Close() })
	go n.accept(listener, u.Host)
	u.Host = listener.Addr().String()
	return u.String(), nil
}

func (n *network) accept(listener net.Listener, address string) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		go n.forward(client, address)
	}
}

// forward returns when one side has closed its connection. The client reports any failure.
func (n *network) forward(client net.Conn, address string) {
	defer client.Close()
	timer, err := newTimer()
	if err != nil {
		return
	}
	defer timer.close()
	server, err := net.DialTimeout("tcp", address, 5*time.Second)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	answers := make(chan answer, 1024)
	go n.read(server, answers)
	for a := range answers {
		timer.sleepUntil(a.due)
		_, _ = client.Write(a.data)
	}
}

type answer struct {
	data []byte
	due  time.Time
}

func (n *network) read(server net.Conn, answers chan<- answer) {
	defer close(answers)
	for buffer := make([]byte, 64<<10); ; {
		size, err := server.Read(buffer)
		if err != nil {
			return
		}
		answers <- answer{slices.Clone(buffer[:size]), time.Now().Add(time.Duration(n.delay.Load()))}
	}
}
